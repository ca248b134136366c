package faults

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
	"time"
)

// freeAddress returns one that is free and stays so: a server that is killed finds it again. Connections and listeners that
// let the system choose a port get one from 32768 on.
func freeAddress(t *testing.T) string {
	t.Helper()
	r := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 9))
	var err error
	for range 100 {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 10000+r.IntN(22768))); err == nil {
			l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal(err)
	return ""
}
