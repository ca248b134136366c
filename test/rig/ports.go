package rig

import (
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"
)

// Linux assigns ports from 32768 on, so no connection or listener gets a lower one by chance.
const firstPort, lastPort = 10000, 32767

var portsTried atomic.Int64

// FreePort returns a free port on loopback, which a server finds free again after it was killed. Each call returns
// another one.
func FreePort(t testing.TB) string {
	t.Helper()
	offset := int64(os.Getpid()) * 7919 // keeps test processes apart
	var err error
	for range 100 {
		port := strconv.FormatInt(firstPort+(offset+portsTried.Add(1))%(lastPort-firstPort+1), 10)
		var l net.Listener
		if l, err = net.Listen("tcp", "127.0.0.1:"+port); err == nil {
			Check(t, l.Close())
			return port
		}
	}
	t.Fatal(err)
	return ""
}

// FreeAddress returns the loopback address with a FreePort.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return "127.0.0.1:" + FreePort(t)
}
