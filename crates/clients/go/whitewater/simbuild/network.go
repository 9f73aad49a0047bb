package main

// This file has the patches for whitewater/netrpc. They do nothing until that package sets its hooks.

import _ "embed"

var (
	//go:embed overlay/net.go.txt
	netSource string
	//go:embed overlay/rpc.go.txt
	rpcSource string
)

func networkPatches() []patch {
	const store = "if _, dup := server.serviceMap.LoadOrStore("
	patches := []patch{
		{"net/fd_posix.go", "type netFD struct", "", "sim SimConn"},
		{"net/rpc/client.go", "type Client struct", "", "sim SimConn"},
		{"net/rpc/server.go", "", store, "if SimRegister != nil { SimRegister(sname, rcvr); return nil }; " + store},
	}
	condition := "Sim != nil"
	replace := func(file, body string, functions ...string) {
		for _, function := range functions {
			patches = append(patches, patch{file, "func " + function + "(", "", "if " + condition + " { " + body + " }"})
		}
	}
	const conn, tcp, listener = "(c *conn) ", "(c *TCPConn) ", "(l *TCPListener) "
	replace("net/dial.go", "return simDial(network, address), nil", "(d *Dialer) DialContext")
	replace("net/dial.go", "return simListen(network, address), nil", "(lc *ListenConfig) Listen")
	replace("net/tcpsock.go", "return simDial(network, raddr.String()), nil", "DialTCP")
	replace("net/tcpsock.go", "return simListen(network, laddr.String()), nil", "ListenTCP")
	replace("net/tcpsock.go", "return simResolve(address), nil", "ResolveTCPAddr")
	// Requests go straight to the registered services, so no connection ever arrives.
	replace("net/tcpsock.go", "select {}", listener+"Accept", listener+"AcceptTCP")
	replace("net/tcpsock.go", "return nil", listener+"Close", listener+"SetDeadline",
		tcp+"SetKeepAlive", tcp+"SetKeepAlivePeriod", tcp+"SetNoDelay", tcp+"SetLinger")
	replace("net/net.go", "return c.fd.sim.Close()", conn+"Close")
	replace("net/net.go", "return c.fd.sim.SetDeadline(t)", conn+"SetDeadline", conn+"SetReadDeadline")
	replace("net/net.go", "return nil", conn+"SetWriteDeadline", conn+"SetReadBuffer", conn+"SetWriteBuffer")
	replace("net/net.go", `Sim.Refuse("reads or writes a connection itself")`, conn+"Read", conn+"Write")
	replace("net/sock_posix.go", `Sim.Refuse("opens a socket for " + net)`, "socket")

	condition = "net.Sim != nil"
	replace("net/rpc/client.go", "return simClient(conn)", "NewClient")
	replace("net/rpc/client.go", "return Dial(network, address)", "DialHTTPPath")
	replace("net/rpc/client.go", `net.Sim.Refuse("has its own codec")`, "NewClientWithCodec")
	replace("net/rpc/client.go", "client.sim.Send(call, call.done); return", "(client *Client) send")
	replace("net/rpc/client.go", "return client.sim.Close()", "(client *Client) Close")
	replace("net/rpc/jsonrpc/client.go", "return rpc.NewClient(conn)", "NewClient")
	// All nodes share the default mux, which panics at the second use of a path.
	replace("net/http/server.go", "return", "Handle", "HandleFunc")
	return patches
}
