// Under Wine 8, a socket fails to connect if TCP keepalive was requested for it before, as `fetch`
// and TLS connections do.
require("node:net").Socket.prototype.setKeepAlive = function () {
  return this;
};
