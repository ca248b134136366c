package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/project/openlineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/stream"
)

func TestTheLeaderPostsTheRunsOfAProject(t *testing.T) {
	testenv.Part(t, "projects")
	events := make(chan openlineage.Event, 100)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e openlineage.Event
		if err := json.NewDecoder(r.Body).Decode(&e); err != nil {
			t.Error(err)
		}
		events <- e
	}))
	defer receiver.Close()
	expect := func(want ...string) (ids []string) {
		t.Helper()
		for _, text := range want {
			select {
			case e := <-events:
				if ids = append(ids, e.Run.ID); fmt.Sprint(e.Type, " ", e.Job.Name) != text {
					t.Fatalf("got %+v, want %s", e, text)
				}
			case <-time.After(time.Minute):
				t.Fatalf("%s does not come", text)
			}
		}
		return ids
	}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("LINEAGE_URL", receiver.URL)
	numbers := func(g *stream.Graph) error {
		stream.Write(stream.Read(g, "in", gen.Sequence(10, func(i int64) number { return number{i} })), "out", delta.Table("numbers"))
		return nil
	}
	ctx, opts := t.Context(), Options{
		Dir: t.TempDir(), Lake: t.TempDir(), Log: testLog(t), Jobs: map[string]Build{"forever": foreverJob, "numbers": numbers},
		Settings: map[string]string{kafkaSetting: broker(t, 10)},
	}
	c, err := Start(ctx, opts)
	must(c, err)
	defer func() { c.Close() }()
	must(c.ProjectService.PutProject(ctx, api.Project{Name: "shop", Environment: "prod", State: api.Applied, OpenLineage: "env:LINEAGE_URL", Resources: []api.Resource{
		{Kind: api.JobResource, Name: "forever"}, {Kind: api.JobResource, Name: "numbers"}, {Kind: api.DAGResource, Name: "d"},
	}}))

	id, err := c.Run(ctx, RunRequest{Pack: "forever"})
	must(id, err)
	first := expect("START forever")
	must(nil, c.Close())
	c, err = Start(ctx, opts)
	must(c, err)
	again := expect("START forever")
	must(nil, c.Jobs.Cancel(ctx, id))
	if ended := expect("ABORT forever"); !slices.Equal(first, again) || !slices.Equal(first, ended) {
		t.Errorf("one job has the runs %s, %s and %s", first, again, ended)
	}

	must(c.Run(ctx, RunRequest{Pack: "numbers", Name: "foreign"}))
	must(c.Run(ctx, RunRequest{Pack: "numbers"}))
	expect("START numbers", "COMPLETE numbers")

	fails := &schedule.Process{Command: []string{"/bin/sh", "-c", `test "$WEIR_TRY" = 2`}}
	err = c.Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: fails, Retries: 1, Delay: time.Millisecond}}}, "me")
	_, beginErr := c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})
	must(nil, errors.Join(err, beginErr))
	if ids := expect("START d.t", "FAIL d.t", "START d.t", "COMPLETE d.t"); ids[0] != ids[1] || ids[1] == ids[2] || ids[2] != ids[3] {
		t.Errorf("two tries have the runs %s", ids)
	}
}
