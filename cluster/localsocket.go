package cluster

import (
	"cmp"
	"context"
	"net"
	"os"
	"syscall"
)

// A Port that listens by TCP may have a second entrance for processes of its machine: a unix socket in the abstract
// namespace, named after its address. That has no file to be left behind, and is seen by just those who share its
// loopback interface. Who finds none takes TCP, so nothing is said of it in any protocol.
const localSocketPrefix = "@weir/"

// listenOnLocalSocket opens the second entrance.
func (p *Port) listenOnLocalSocket() {
	l, err := net.Listen("unix", localSocketPrefix+p.address)
	if err != nil {
		p.opts.Log.Info("processes of this machine reach this one by TCP, for it has no unix socket", "reason", err)
		return
	}
	p.listeners = append(p.listeners, l)
}

// DialNear is Dial by the unix socket of a process on this machine, if it has one.
func (p *Port) DialNear(ctx context.Context, address, kind string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "unix", localSocketPrefix+address)
	if err != nil {
		return p.Dial(ctx, address, kind)
	}
	if !peerHasUID(raw.(*net.UnixConn), os.Geteuid()) { // anybody may take a name there, and would hear the proof and the rows
		raw.Close()
		return p.Dial(ctx, address, kind)
	}
	return clientHandshake(ctx, raw, p.opts.Keys, cmp.Or(p.opts.Name, p.address), address, kind)
}

// peerHasUID reports whether the other end of c runs as the user with this id.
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
