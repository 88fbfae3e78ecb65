package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// evictEvery is so short that reads find few of a large store's blocks in the page cache.
const evictEvery = 200 * time.Millisecond

// evict drops the files below a directory from the page cache, for as long as goesOn says so.
func evict(directory string, goesOn func() bool) {
	for ; goesOn(); time.Sleep(evictEvery) {
		check(filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
			// A compaction may have removed the file.
			if err != nil || !entry.Type().IsRegular() {
				return nil
			}
			file, err := os.Open(path)
			if err != nil {
				return nil
			}
			defer file.Close()
			return unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
		}))
	}
}
