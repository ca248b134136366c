package faults

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A sender posts ids to one path of a node, each until it hears that it was taken.
type sender struct {
	name    string
	taken   atomic.Int64
	unclear sync.Map // ids whose answer was lost
}

func (s *sender) run(t *testing.T, url string, stop <-chan struct{}) {
	for n := 0; t.Context().Err() == nil; {
		select {
		case <-stop:
			return
		default:
		}
		id := fmt.Sprint(s.name, "-", n)
		resp, err := http.Post(url, "application/json", strings.NewReader(fmt.Sprintf(`{"id":%q}`, id)))
		if err != nil {
			if !errors.Is(err, syscall.ECONNREFUSED) {
				s.unclear.Store(id, true)
			}
			continue
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusNoContent {
			n++
			s.taken.Store(int64(n))
		} else {
			s.unclear.Store(id, true)
		}
	}
}

// Two nodes with the label ingress take what is posted, one of them is killed and comes back, and the
// flows are stopped meanwhile: what a sender heard to be taken is in the files once, in its order.
func TestIngressNodes(t *testing.T) {
	testenv.Part(t, "faults")
	w := newWorld(t, 1)
	w.patient = 5 * time.Minute
	c := &crew{w: w, workers: map[string]*run{}, lease: 8 * time.Second, labels: map[string]string{}}
	o := &office{name: "jm0", dir: w.dir, joins: rig.FreeAddress(t)}
	c.managers = append(c.managers, o)
	c.startManager(o)
	at := map[string]string{}
	for _, name := range []string{"a", "b"} {
		at[name] = rig.FreeAddress(t)
		c.labels[name] = "ingress=" + at[name]
	}
	for _, name := range workerNames {
		c.startWorker(name)
	}
	flows := map[string]string{}
	for _, durable := range []string{"disk", "store"} {
		flows[durable] = filepath.Join(w.dir, durable+".yaml")
		text := fmt.Sprintf("flow: %s\nsource: {webhook: {address: \"127.0.0.1:1\", path: /%s, nodes: ingress, durable: %s, fields: {id: string}}}\nsteps: [select: {id: id}]\nsink: {files: {path: %q}}\n",
			durable, durable, durable, filepath.Join(w.dir, durable))
		if err := os.WriteFile(flows[durable], []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	run := func() {
		for _, file := range flows {
			c.until("the flow runs", func() bool {
				_, err := c.weir("run", "-d", "--checkpoint-interval", "500ms", file)
				return err == nil
			})
		}
	}
	run()
	stop := make(chan struct{})
	var sending sync.WaitGroup
	senders := map[string]*sender{}
	for durable := range flows {
		for name := range at {
			s := &sender{name: durable + "-" + name}
			senders[s.name] = s
			sending.Go(func() { s.run(t, "http://"+at[name]+"/"+durable, stop) })
		}
	}
	more := func(names ...string) {
		for _, name := range names {
			from := senders[name].taken.Load()
			c.until(name+" takes more", func() bool { return senders[name].taken.Load() >= from+20 })
		}
	}
	all := []string{"disk-a", "disk-b", "store-a", "store-b"}
	more(all...)
	c.workers["a"].Kill()
	last := fmt.Sprint("store-a-", senders["store-a"].taken.Load()-1)
	c.until("what the store had of the node that is gone comes", func() bool { return slices.Contains(w.files("store"), last) })
	more("disk-b", "store-b")
	c.startWorker("a")
	for durable := range flows {
		c.until(durable+" stops", func() bool { // one that lost its task manager restarts first
			_, err := c.weir("stop", durable)
			return err == nil
		})
	}
	more(all...) // while no flow runs
	run()
	close(stop)
	sending.Wait()
	for durable := range flows {
		var ids []string
		c.until("all that was taken is in the files", func() bool {
			ids = w.files(durable)
			return !slices.ContainsFunc(all, func(name string) bool {
				return strings.HasPrefix(name, durable) && !slices.Contains(ids, fmt.Sprint(name, "-", senders[name].taken.Load()-1))
			})
		})
		for _, name := range all {
			if !strings.HasPrefix(name, durable) {
				continue
			}
			s, next := senders[name], 0
			for _, id := range ids {
				switch _, unclear := s.unclear.Load(id); {
				case !strings.HasPrefix(id, name+"-"):
				case id == fmt.Sprint(name, "-", next):
					next++
				case !unclear:
					t.Fatalf("%s came where %s-%d was due", id, name, next)
				}
			}
			if taken := int(s.taken.Load()); next < taken {
				t.Errorf("%s: %d were taken, %d came", name, taken, next)
			}
		}
	}
}
