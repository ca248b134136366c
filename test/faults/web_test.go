package faults

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/test/rig"
)

// A web is a network that carries what the processes of a crew say to one another, and can hold it back. To
// them that is a network that drops packets: nothing breaks, nothing comes.
type web struct {
	t  *testing.T
	wg sync.WaitGroup

	mu      sync.Mutex
	changed *sync.Cond           // of held
	held    map[string]bool      // "from to", names of processes
	pids    map[int]string       // who is called what
	open    map[io.Closer]string // name of the process that is spoken to
	closed  bool
}

func newWeb(t *testing.T) *web {
	w := &web{t: t, held: map[string]bool{}, pids: map[int]string{}, open: map[io.Closer]string{}}
	w.changed = sync.NewCond(&w.mu)
	t.Cleanup(w.close)
	return w
}

func (w *web) close() {
	w.mu.Lock()
	w.closed = true
	for c := range w.open {
		c.Close()
	}
	w.changed.Broadcast()
	w.mu.Unlock()
	w.wg.Wait()
}

func (*web) group(string) uint32 { return 0 }

func (w *web) is(pid int, name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pids[pid] = name
}

// hold holds back what the processes of from say to those of to, or lets all of it go on.
func (w *web) hold(hold bool, from, to []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range from {
		for _, b := range to {
			w.held[a+" "+b] = hold
		}
	}
	w.changed.Broadcast()
}

func (w *web) way(name string) (address, listen string) {
	w.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	address, listen = l.Addr().String(), rig.FreeAddress(w.t)
	w.keep(l, name)
	w.wg.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			w.wg.Go(func() { w.carry(c, name, listen) })
		}
	})
	return address, listen
}

func (w *web) keep(c io.Closer, to string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open[c] = to; w.closed {
		c.Close()
	}
}

func (w *web) carry(c net.Conn, to, listen string) {
	w.keep(c, to)
	defer w.forget(c)
	from := w.caller(c)
	d, err := net.Dial("tcp", listen)
	if err != nil {
		return
	}
	w.keep(d, to)
	defer w.forget(d)
	w.wg.Go(func() {
		w.pump(c, d, from+" "+to)
	})
	w.pump(d, c, to+" "+from)
}

func (w *web) forget(c io.Closer) {
	c.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, c)
}

// pump carries one direction to its end, which is held back as well.
func (w *web) pump(from, to net.Conn, link string) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		w.mu.Lock()
		for w.held[link] && !w.closed {
			w.changed.Wait()
		}
		w.mu.Unlock()
		if _, werr := to.Write(buf[:n]); werr != nil || err != nil {
			from.Close()
			to.Close()
			return
		}
	}
}

// caller finds the process at the other end of a connection, "" if it is gone.
func (w *web) caller(c net.Conn) string {
	hex := func(a net.Addr) string { return fmt.Sprintf("0100007F:%04X", a.(*net.TCPAddr).Port) }
	table, err := os.ReadFile("/proc/net/tcp")
	if err != nil {
		return ""
	}
	_, row, ok := bytes.Cut(table, []byte(": "+hex(c.RemoteAddr())+" "+hex(c.LocalAddr())+" "))
	if !ok {
		return ""
	}
	line, _, _ := strings.Cut(string(row), "\n")
	socket := "socket:[" + strings.Fields(line)[6] + "]"
	w.mu.Lock()
	pids := maps.Clone(w.pids)
	w.mu.Unlock() // it takes long on a busy machine, and all others talk on
	for pid, name := range pids {
		fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
		for _, fd := range fds {
			if at, _ := os.Readlink(fd); at == socket {
				return name
			}
		}
	}
	return ""
}
