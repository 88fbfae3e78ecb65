@rem The scripts of package.json end with "exec COMMAND", so that a Unix shell lets the command
@rem receive the signals of npm. cmd.exe has no exec, and runs this file instead.
@%*
