package broker

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/weirstream/weir/test/rig"
)

// earlier makes this process what releases up to December 2026 embedded.
func earlier(addr, dir string) {
	port := 0
	if _, err := fmt.Sscanf(addr, "127.0.0.1:%d", &port); err != nil {
		panic(err)
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(port), kfake.ClusterID("weir"), kfake.DataDir(dir), kfake.SyncWrites())
	if err != nil {
		panic(err)
	}
	end := make(chan os.Signal, 1)
	signal.Notify(end, syscall.SIGTERM)
	<-end
	c.Close()
	os.Exit(0)
}

// The data folder of an earlier release opens whole: what was committed is there once,
// what was open can still be committed, offsets stay; whether its broker was stopped or
// killed, and killed before.
func TestImport(t *testing.T) {
	for _, end := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(end.String(), func(t *testing.T) {
			srv := &server{t: t, addr: rig.FreeAddress(t), dir: t.TempDir(), earlier: true}
			t.Cleanup(srv.kill)
			srv.start()
			srv.ready()
			cl := limited(t, srv.addr, 12, 5, 5)
			producer := func(id string) *sender { return &sender{t: t, new: cl, topic: "old", id: id, named: true} }
			create(t, cl, "old", 2)
			lost, done, open := producer("lost"), producer("done"), producer("open")
			say := func(what string, words ...string) {
				t.Helper()
				for _, w := range words {
					if w != "NONE" {
						t.Fatalf("%s: %v", what, words)
					}
				}
			}
			say("before the kill", lost.init(false), lost.send(0, 3), done.init(false), done.send(0, 4), done.send(1, 5), done.commit())
			srv.kill()
			srv.start()
			srv.ready()
			say("after it", lost.init(false), lost.send(0, 6), lost.commit())
			say("at the end", open.init(false), open.send(0, 7), open.send(1, 8))
			adm := kadm.NewClient(cl)
			offsets := kadm.Offsets{}
			offsets.AddOffset("old", 1, 5, -1)
			if err := adm.CommitAllOffsets(t.Context(), "readers", offsets); err != nil {
				t.Fatal(err)
			}
			if err := srv.proc.Process.Signal(end); err != nil {
				t.Fatal(err)
			}
			_ = srv.proc.Wait()

			srv.earlier = false
			srv.start()
			srv.ready()
			cl = limited(t, srv.addr, 12, 5, 5)
			if n := len(readAll(t, srv.addr, "old", true)); n != 0 && n > 15 {
				t.Errorf("%d records are committed, want at most 15 before the open ones end", n)
			}
			for _, s := range []*sender{lost, done, open} {
				s.new = cl
			}
			say("the open transaction", open.commit())
			count := map[string]int{}
			for _, v := range readAll(t, srv.addr, "old", true) {
				count[v[:4]]++
			}
			if want := map[string]int{"lost": 6, "done": 9, "open": 15}; fmt.Sprint(count) != fmt.Sprint(want) {
				t.Errorf("committed records %v, want %v", count, want)
			}
			say("the next ones", open.init(false), open.send(0, 1), open.commit())
			got, err := kadm.NewClient(cl).FetchOffsets(t.Context(), "readers")
			if o, ok := got.Lookup("old", 1); err != nil || !ok || o.At != 5 {
				t.Errorf("the group has read %v, %v; want 5", got, err)
			}
		})
	}
}
