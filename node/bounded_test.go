package node

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/stream"
)

// A bounded run of a job without an end reads what there is, and finishes; one that can have no
// end is refused.
func TestBoundedRun(t *testing.T) {
	t.Parallel()
	const n = 500
	type cart struct {
		User  string
		Price int
	}
	copyAll := func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", kafka.Topic("events", stream.JSON[cart]())), "out", delta.Table("copies"))
		return nil
	}
	endless := func(g *stream.Graph) error {
		stream.Discard(stream.Read(g, "in", gen.Sequence(gen.Forever, func(i int64) number { return number{i} })), "out")
		return nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c, err := Start(ctx, Options{Dir: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"copy": copyAll, "endless": endless},
		Settings: map[string]string{"connections.kafka.default.bootstrap.servers": broker(t, n)}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(ctx, RunRequest{Pack: "endless", Bounded: true}); err == nil || !strings.Contains(err.Error(), "makes rows without end") {
		t.Errorf("a source without an end: %v", err)
	}
	if _, err := c.Run(ctx, RunRequest{Pack: "copy", Bounded: true}); err != nil {
		t.Fatal(err)
	}
	var last jobmanager.Info
	if err := c.Wait(ctx, 20*time.Millisecond, func(all []jobmanager.Info) { last = all[0] }); err != nil || last.Phase != fsm.Finished {
		t.Fatalf("the job is %s (%s): %v", last.Phase, last.Reason, err)
	}
	if rows := rowsIn(t, c.opts.Dir, "copies"); rows != n {
		t.Errorf("%d rows were copied, want %d", rows, n)
	}
}
