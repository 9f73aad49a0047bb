//go:build whitewater

package netrpc

import (
	"net"
	"net/rpc"
	"os"
	"runtime"
)

func init() {
	installHooks = func() {
		net.Sim = network{}
		rpc.SimRegister = func(name string, receiver any) { current().server.Register(name, receiver) }
		os.SimSync = func() { hasSynced = true }
		os.SimBeforeChange = func(path, otherPath string) {
			if runtime.InSim() && current() != nil {
				current().beforeFileChange(path, otherPath)
			}
		}
	}
}
