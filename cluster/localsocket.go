package cluster

import (
	"cmp"
	"context"
	"net"
	"os"
	"syscall"
)

// This file lets processes on the same machine exchange data through a unix socket instead of loopback TCP.
//
// A Port that listens on TCP may also listen on a socket in Linux's abstract namespace, named after its TCP address.
// Such a socket leaves no file behind, and is visible to exactly those processes that share the loopback interface. A
// caller tries it first and falls back to TCP, so no protocol has to announce it.
//
// Invariants:
//   - The handshake and the authentication are the same as over TCP.
//   - A caller sends nothing to a socket of another user. Abstract sockets have no permissions, so anybody could take
//     the name, and would receive the proof of the cluster secret and the rows.

// localSocketPrefix begins the name of the socket. The @ selects the abstract namespace.
const localSocketPrefix = "@weir/"

// listenOnLocalSocket adds the unix socket to the listeners. A failure is only logged, because TCP still works.
func (p *Port) listenOnLocalSocket() {
	l, err := net.Listen("unix", localSocketPrefix+p.address)
	if err != nil {
		p.opts.Log.Info("processes of this machine reach this one by TCP, for it has no unix socket", "reason", err)
		return
	}
	p.listeners = append(p.listeners, l)
}

// DialNear is like Dial, but uses the unix socket if the other process is on this machine and has one.
func (p *Port) DialNear(ctx context.Context, address, kind string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "unix", localSocketPrefix+address)
	if err != nil {
		return p.Dial(ctx, address, kind)
	}
	if !peerHasUID(raw.(*net.UnixConn), os.Geteuid()) {
		raw.Close()
		return p.Dial(ctx, address, kind)
	}
	return clientHandshake(ctx, raw, p.opts.Keys, cmp.Or(p.opts.Name, p.address), address, kind)
}

// peerHasUID reports whether the process at the other end of c runs as the user with this id.
func peerHasUID(c *net.UnixConn, uid int) (matches bool) {
	socket, err := c.SyscallConn()
	if err != nil {
		return false
	}
	err = socket.Control(func(fd uintptr) {
		peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
		matches = err == nil && int(peer.Uid) == uid
	})
	return matches && err == nil
}
