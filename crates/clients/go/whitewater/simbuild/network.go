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
		{"net/fd_posix.go", "type netFD struct", "", "sim SimConn; simBacklog <-chan Conn"},
		{"net/rpc/client.go", "type Client struct", "", "sim SimConn"},
		{"net/rpc/server.go", "", store, "if SimRegister != nil { return simRegister(server, s) }; " + store},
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
	replace("net/tcpsock.go", "return simAccept(l), nil", listener+"Accept", listener+"AcceptTCP")
	replace("net/tcpsock.go", "return nil", listener+"Close", listener+"SetDeadline",
		tcp+"SetKeepAlive", tcp+"SetKeepAlivePeriod", tcp+"SetNoDelay", tcp+"SetLinger", tcp+"CloseRead", tcp+"CloseWrite")
	replace("net/net.go", "return c.fd.sim.Close()", conn+"Close")
	replace("net/net.go", "return c.fd.sim.SetDeadline(t)", conn+"SetDeadline", conn+"SetReadDeadline")
	replace("net/net.go", "return nil", conn+"SetWriteDeadline", conn+"SetReadBuffer", conn+"SetWriteBuffer")
	replace("net/net.go", "return simPipe(c).Read(b)", conn+"Read")
	replace("net/net.go", "return simPipe(c).Write(b)", conn+"Write")
	replace("net/sock_posix.go", `Sim.Refuse("opens a socket for " + net)`, "socket")

	condition = "net.Sim != nil"
	replace("net/rpc/client.go", "return SimClient(conn, \"\", false)", "NewClient")
	replace("net/rpc/client.go", "conn, _ := net.Dial(network, address); return SimClient(conn, path, false), nil", "DialHTTPPath")
	replace("net/rpc/client.go", `net.Sim.Refuse("has its own codec")`, "NewClientWithCodec")
	replace("net/rpc/client.go", "client.sim.Send(call, call.done); return", "(client *Client) send")
	replace("net/rpc/client.go", "return client.sim.Close()", "(client *Client) Close")
	replace("net/rpc/jsonrpc/client.go", "return rpc.SimClient(conn, \"\", true)", "NewClient")
	replace("net/rpc/server.go", "SimServe(server, codec); codec.Close(); return", "(server *Server) ServeCodec")
	replace("net/rpc/server.go", "SimServe(server, codec); return io.EOF", "(server *Server) ServeRequest")

	condition = "DefaultServeMux == SimMux"
	replace("net/http/server.go", "SimHandle(pattern, handler); return", "Handle")
	replace("net/http/server.go", "SimHandle(pattern, HandlerFunc(handler)); return", "HandleFunc")
	return patches
}
