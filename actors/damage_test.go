package actors_test

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/actors/frame"
	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/taskmanager/exchange"
)

// A frame that is damaged or out of sequence between two of three task managers fails the attempt
// with the names of those two, whichever way rows take.
func TestHarmNamesBothEnds(t *testing.T) {
	flip := func(at int) func([]byte) []byte {
		return func(f []byte) []byte { f[at] ^= 0x80; return f }
	}
	for _, route := range []string{"task managers", "relayed", "direct"} {
		for _, tt := range []struct {
			name, cause string
			harm        func([]byte) []byte
			nameless    bool // the frame no longer tells its sender
		}{
			{"damaged rows", "checksum", flip(frame.Overhead), false},
			{"damaged channel", "checksum", flip(9), true},
			// A gap fails the same check, but only when a later item comes, and that may wait for the lost one's credit.
			{"repeated", "was due", func(f []byte) []byte { return slices.Concat(f, f) }, false},
		} {
			t.Run(route+"/"+tt.name, func(t *testing.T) {
				reasons, got := runHarmed(t, route, tt.harm), ""
				for !strings.Contains(got, tt.cause) {
					select {
					case got = <-reasons:
					case <-time.After(time.Minute):
						t.Fatalf("nobody failed of %q; the last reason is %q", tt.cause, got)
					}
				}
				for name, want := range map[string]bool{"receiver (": true, "sender (": true, "third (": tt.nameless && route == "relayed"} {
					if strings.Contains(got, name) != want {
						t.Errorf("%q has %q: %v, want %v", got, name, !want, want)
					}
				}
			})
		}
	}
}

// witness passes on what subtasks fail of.
type witness struct {
	actors.Events
	reasons chan string
}

func (w witness) Failed(_ dataflow.SubtaskID, err error, _ bool) { w.reasons <- err.Error() }

// runHarmed starts a job on three hubs, with harm done to one frame from the sender to the
// receiver, and returns what its subtasks fail of.
func runHarmed(t *testing.T, route string, harm func([]byte) []byte) <-chan string {
	names, key, j := []string{"receiver", "sender", "third"}, exchange.Key{Job: "j", Attempt: 1}, job(3)
	pl := plan(t, j, 3)
	var hubs []*exchange.Hub
	for range names {
		h, err := exchange.Listen(exchange.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { h.Close() })
		h.SetHeartbeatTimeout(time.Hour)
		hubs = append(hubs, h)
	}
	gen, table, world := &fake.Gen{Splits: 3, Rows: 20_000, Keys: 300}, &fake.Table{}, &fake.World{}
	b, reasons := newBoss(t, &pl, 1), make(chan string, len(pl.Subtasks()))
	detour := harmful(t, hubs[0].Address(), harm)
	var all crew
	for i, h := range hubs {
		where := map[dataflow.SubtaskID]exchange.Peer{}
		for _, s := range pl.Subtasks() {
			p := exchange.Peer{Node: names[s.Index], Address: hubs[s.Index].Address()}
			if i == 1 && s.Index == 0 {
				p.Address = detour
			}
			where[s] = p
		}
		if route != "task managers" {
			h = workerOf(t, h, key, route == "direct")
		}
		o := share(actors.Options{Job: j, Plan: &pl, Events: witness{b, reasons}}, i, gen, table, world)
		w, rt := h.Open(key, where, o.Subtasks[0]), actors.New(actors.RuntimeOptions{})
		o.Dialer, o.Rows = w, func(int) (frame.Codec, error) { return fake.Codec{}, nil }
		a, err := rt.NewAttempt(o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := a.Stop(context.WithoutCancel(t.Context())); err != nil {
				t.Error(err)
			}
			rt.Close()
		})
		w.Attach(a)
		all = append(all, a)
	}
	b.a = all
	b.wait("ready", func() bool { return b.ready == len(pl.Subtasks()) })
	all.Start()
	return reasons
}

// workerOf returns the hub of a worker process of host.
func workerOf(t *testing.T, host *exchange.Hub, key exchange.Key, direct bool) *exchange.Hub {
	at := &net.UnixAddr{Net: "unix", Name: t.TempDir() + "/w"}
	l, err := net.ListenUnix("unix", at)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.DialUnix("unix", nil, at)
	if err != nil {
		t.Fatal(err)
	}
	far, err := l.AcceptUnix()
	if err != nil {
		t.Fatal(err)
	}
	host.RelayFor(key, far)
	h := exchange.Through(near, direct, nil)
	t.Cleanup(func() { h.Close() })
	return h
}

// harmful returns an address that leads to a hub, with harm done on the way.
func harmful(t *testing.T, hub string, harm func([]byte) []byte) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for from, err := l.Accept(); err == nil; from, err = l.Accept() {
			go func() {
				defer from.Close()
				if to, err := net.Dial("tcp", hub); err == nil {
					defer to.Close()
					go func() { _, _ = io.Copy(from, to) }() // until the test ends
					carry(to, bufio.NewReader(from), harm)
				}
			}()
		}
	}()
	return l.Addr().String()
}

// carry copies a connection between hubs until it ends, and harms its first frame of rows.
func carry(to io.Writer, from *bufio.Reader, harm func([]byte) []byte) {
	var err error // ends the copying
	read := func(n int) []byte {
		b := make([]byte, n)
		if err == nil {
			_, err = io.ReadFull(from, b)
		}
		return b
	}
	line := func() (b []byte) { b, err = from.ReadBytes('\n'); return b }
	pass := func(b []byte) []byte { _, _ = to.Write(b); return b } // the receiver may have hung up
	if strings.Contains(string(pass(line())), "worker-rows") {
		pass(read(int(binary.LittleEndian.Uint16(pass(read(2))))))
	} else {
		pass(line())
	}
	for err == nil {
		m := read(int(binary.LittleEndian.Uint32(read(4))))
		for at := 1 + len("j") + 8; harm != nil && at < len(m); { // behind the key
			f, n, _ := frame.Parse(m[at:])
			if n == 0 {
				return
			}
			if f.Type == frame.Type(channel.Rows) {
				m, harm = slices.Concat(m[:at], harm(m[at:at+n]), m[at+n:]), nil
			}
			at += n
		}
		if len(m) > 0 {
			pass(append(binary.LittleEndian.AppendUint32(nil, uint32(len(m))), m...))
		}
	}
}
