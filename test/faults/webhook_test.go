package faults

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A webhook has all that is posted while weir is killed.
func TestWebhookIsKilled(t *testing.T) {
	testenv.QuickPart(t, "faults")
	outlives(t, "webhook: {address: %q, path: /n, fields: {n: long}}", func(at string, n int64) (taken bool, err error) {
		resp, err := http.Post("http://"+at+"/n", "application/json", strings.NewReader(fmt.Sprintf(`{"n":%d}`, n)))
		if err != nil {
			return false, err
		}
		return resp.StatusCode == http.StatusNoContent, resp.Body.Close()
	})
}

// The same holds for the events that a Flume source has acknowledged.
func TestFlumeSourceIsKilled(t *testing.T) {
	testenv.Part(t, "faults")
	outlives(t, "flume: {address: %q, protocol: http, format: json, fields: {n: long}}", func(at string, n int64) (taken bool, err error) {
		resp, err := http.Post("http://"+at, "application/json", strings.NewReader(fmt.Sprintf(`[{"headers":{},"body":"{\"n\":%d}"}]`, n)))
		if err != nil {
			return false, err
		}
		return resp.StatusCode == http.StatusOK, resp.Body.Close()
	})
}

// Lines that are acknowledged are kept like that.
func TestLinesAreKilled(t *testing.T) {
	testenv.Part(t, "faults")
	var c net.Conn
	var answers *bufio.Reader
	outlives(t, "lines: {address: %q, protocol: tcp, format: json, acknowledge: true, fields: {n: long}}", func(at string, n int64) (taken bool, err error) {
		if c == nil {
			if c, err = net.Dial("tcp", at); err != nil {
				c = nil
				return false, err
			}
			answers = bufio.NewReader(c)
		}
		said := ""
		if _, err = fmt.Fprintf(c, "{\"n\":%d}\n", n); err == nil {
			said, err = answers.ReadString('\n')
		}
		if err != nil {
			c.Close()
			c = nil
		}
		return said == "OK\n", err
	})
}

// outlives lets a sender send numbers one after the other, each until it hears that it was taken, while weir is killed:
// all are there, in order, and none twice but those whose answer was lost.
func outlives(t *testing.T, source string, send func(at string, n int64) (taken bool, err error)) {
	w := newWorld(t, 1)
	w.flags = []string{"-p", "1"}
	door := rig.FreeAddress(t)
	out, flow := filepath.Join(w.dir, "sent"), filepath.Join(w.dir, "sent.yaml")
	text := fmt.Sprintf("flow: sent\nsource: {%s}\nsteps: [{select: {n: n}}]\nsink: {files: {path: %q}}\n", fmt.Sprintf(source, door), out)
	if err := os.WriteFile(flow, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	const all, kills = 500, 3
	var taken atomic.Int64
	unclear := map[int64]bool{}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for n := int64(0); n < all && t.Context().Err() == nil; {
			is, err := send(door, n)
			if err != nil {
				unclear[n] = unclear[n] || !errors.Is(err, syscall.ECONNREFUSED)
				pause(10 * time.Millisecond) // weir needs the processor to start
				continue
			}
			if is {
				n = taken.Add(1)
			}
		}
	}()
	r := w.startWith([]string{flow})
	for k := range int64(kills) {
		r.until("some more were taken", func() bool { return taken.Load() > (k+1)*all/(kills+1) })
		r.Kill()
		r = w.startWith([]string{flow})
	}
	r.until("all were taken", func() bool { return taken.Load() == all })
	<-ended
	var got []int64
	r.until("all are in the files", func() bool {
		got = posted(t, out)
		return len(got) > 0 && got[len(got)-1] == all-1
	})
	if bad := notAsTaken(all, got, unclear); bad != "" {
		t.Error(bad)
	}
	for _, broken := range [][]int64{slices.Concat(got[:1], got), slices.Delete(slices.Clone(got), all/2, all/2+2)} { // 0 was sent to a weir that lived on
		if notAsTaken(all, broken, unclear) == "" {
			t.Error("the judge does not see what is missing or twice")
		}
	}
	t.Logf("%d were taken, %d came, the answer of %d was lost; weir was killed %d times", all, len(got), len(unclear), kills)
}

// notAsTaken tells which of the numbers from 0 to n are not there in order, and once but for those whose answer was lost.
func notAsTaken(n int64, got []int64, unclear map[int64]bool) string {
	if !slices.IsSorted(got) {
		return "they are not in order"
	}
	var bad []string
	for x := range n {
		i, found := slices.BinarySearch(got, x)
		if twice := found && i+1 < len(got) && got[i+1] == x; !found || twice && !unclear[x] {
			bad = append(bad, fmt.Sprintf("%d: found %v, twice %v", x, found, twice))
		}
	}
	return strings.Join(bad[:min(len(bad), 10)], ", ")
}

func posted(t *testing.T, dir string) (out []int64) {
	names, err := filepath.Glob(filepath.Join(dir, "part-*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range strings.Fields(string(text)) {
			var row struct{ N int64 }
			if err := json.Unmarshal([]byte(line), &row); err != nil {
				t.Fatal(err)
			}
			out = append(out, row.N)
		}
	}
	return out
}
