// What the packages net and net/rpc use in place of sockets.

package netrpc

import (
	"fmt"
	"net"
	"net/rpc"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"whitewater/internal/kit"
)

// rpcTimeout counts the election timeouts after which a call without a reply fails, as if its connection broke.
const rpcTimeout = 3

// basePort is unusual, so that it differs from the ports that a Raft chooses itself.
const basePort = 27300

// listeners maps a port to the ID of its node, or to severalNodes.
var listeners map[string]int

const severalNodes = -1

func addressOf(node int) string { return fmt.Sprint("127.0.0.1:", basePort+node) }

// portOf returns the whole path of a Unix socket.
func portOf(address string) string { return address[strings.LastIndex(address, ":")+1:] }

// hostPrefix and the number of a node make its entry of Node.Hosts.
const hostPrefix = "127.0.73."

// listenerAt returns 0 if no node listens there yet.
func listenerAt(address string, nodeCount int) int {
	if host, _, _ := strings.Cut(address, ":"); strings.HasPrefix(host, hostPrefix) {
		if node, err := strconv.Atoi(host[len(hostPrefix):]); err == nil && node <= nodeCount {
			return node
		}
	}
	return listeners[portOf(address)]
}

type network struct{}

func (network) Refuse(action string) {
	panic("the Raft " + action + ", but only calls of net/rpc are simulated; start it without that part, " +
		"or write an adapter: see `whitewater manual goroutines`")
}

func (network) Listen(address string) (string, <-chan net.Conn) {
	if port := portOf(address); port == "" || port == "0" {
		address = addressOf(running)
	}
	port := portOf(address)
	if owner := listeners[port]; owner == 0 {
		listeners[port] = running
	} else if owner != running {
		listeners[port] = severalNodes
	}
	backlogs := current().servers.backlogs
	backlogs[port] = make(chan net.Conn)
	return address, backlogs[port]
}

// Dial always succeeds, and the connection outlasts the peer's restarts, because many Rafts leave reconnecting to
// their test harness.
func (network) Dial(address string) interface {
	Close() error
	SetDeadline(time.Time) error
} {
	return &connection{server: current().server, address: address, closed: make(chan struct{})}
}

type connection struct {
	server   *kit.Server
	address  string
	route    kit.Route
	deadline time.Time
	closed   chan struct{}
	isClosed bool
}

func (c *connection) SetProtocol(httpPath string, isJSON bool) {
	c.route = kit.Route{Port: portOf(c.address), HTTPPath: httpPath, IsJSON: isJSON}
}

func (c *connection) SetDeadline(deadline time.Time) error {
	c.deadline = deadline
	return nil
}

func (c *connection) Close() error {
	if c.isClosed {
		return rpc.ErrShutdown
	}
	c.isClosed = true
	close(c.closed)
	return nil
}

// Send starts a call, and calls done when it has ended.
func (c *connection) Send(call *rpc.Call, done func()) {
	to, err := c.peer()
	if err != nil {
		call.Error = err
		done()
		return
	}
	pending := c.server.Send(to, c.route, call.ServiceMethod, call.Args, call.Reply)
	go func() {
		call.Error = c.wait(pending)
		done()
	}()
}

func (c *connection) peer() (int, error) {
	if c.server != current().server {
		panic("the Raft uses an rpc.Client of another node or of an earlier start; all nodes run in one process, " +
			"so keep clients out of package variables")
	}
	switch to := listenerAt(c.address, c.server.Start.Voters); {
	case c.isClosed:
		return 0, rpc.ErrShutdown
	case to > 0:
		return to, nil
	case to == 0 && len(nodes) < c.server.Start.Voters:
		// Its node may not have started yet. The refusal takes time, or a loop of retries would hang.
		time.Sleep(time.Millisecond)
		return 0, syscall.ECONNREFUSED
	}
	panic(fmt.Sprintf("the Raft calls %q, whose port does not belong to one node; pass it Node.Addresses, "+
		"or Node.Hosts if it adds the port itself", c.address))
}

func (c *connection) wait(pending kit.Pending) error {
	timeout := rpcTimeout * c.server.MaxElectionTimeout()
	hasDeadline := !c.deadline.IsZero() && time.Until(c.deadline) < timeout
	if hasDeadline {
		timeout = time.Until(c.deadline)
	}
	err := pending.Wait(c.closed, timeout)
	switch remote, isRemote := err.(kit.RemoteError); {
	case isRemote:
		return rpc.ServerError(remote)
	case err != nil && c.isClosed:
		return rpc.ErrShutdown
	case err != nil && hasDeadline:
		return os.ErrDeadlineExceeded
	}
	return err
}
