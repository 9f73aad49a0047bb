//go:build whitewater

package netrpc

import (
	"net"
	"net/http"
	"net/rpc"
	"os"
	"runtime"
	"syscall"
)

func init() {
	installHooks = func() {
		net.Sim = network{}
		rpc.SimRegister = func(server *rpc.Server, name string, receiver any, hasMethod func(string) bool) error {
			return current().servers.register(service{server, name, receiver, hasMethod})
		}
		rpc.SimServe = func(server *rpc.Server, codec rpc.ServerCodec) { current().servers.accept(server, codec) }
		http.SimMux = replaceDefaultMux()
		http.SimHandle = func(pattern string, handler http.Handler) { current().servers.handle(pattern, handler) }
		syscall.SimSynced = &hasSynced
		os.SimSync = func() { hasSynced = true }
		os.SimBeforeChange = func(path, otherPath string) {
			if runtime.InSim() && current() != nil {
				current().beforeFileChange(path, otherPath)
			}
		}
	}
}
