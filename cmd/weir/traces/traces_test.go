package traces

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A collector gets each start and each checkpoint of a job once, in OTLP's JSON, also when it
// was away for a while.
func TestTraces(t *testing.T) {
	var spans []span
	away := true
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var all struct {
			ResourceSpans []struct{ ScopeSpans []struct{ Spans []span } }
		}
		if err := json.Unmarshal(body, &all); err != nil || r.Header.Get("Key") != "a b" || r.Header.Get("Content-Type") != "application/json" {
			t.Errorf("the collector got %s, %v, %v", body, r.Header, err)
		}
		if away {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		spans = append(spans, all.ResourceSpans[0].ScopeSpans[0].Spans...)
	}))
	defer collector.Close()
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "key=a%20b,other=1")

	tr := traces{jobs: map[dataflow.JobID]*traced{}}
	began := time.Unix(1_800_000_000, 0)
	job := jobmanager.Info{ID: "job-1", Pipeline: "shop", Phase: fsm.Running, Submitted: began.Add(-time.Hour), Attempt: 1} // as it was taken over
	tr.look([]jobmanager.Info{job})
	job.Attempt, job.Starts = 2, []jobmanager.Start{{Attempt: 2, Began: began, Ran: began.Add(3 * time.Second), Restored: 7}}
	for n := range 3 {
		job.Checkpoints = append(job.Checkpoints, checkpoint.Stat{Epoch: dataflow.Epoch(n + 1), Kind: "checkpoint", Status: []string{"finished", "aborted", "in_progress"}[n], Reason: "a disk is full\nat once", Started: began, Duration: time.Second})
		tr.look([]jobmanager.Info{job})
		tr.send(t.Context(), slog.New(slog.DiscardHandler), collector.URL)
		away = n == 0
	}
	tr.send(t.Context(), slog.New(slog.DiscardHandler), collector.URL)
	if len(spans) != 3 || len(tr.spans) > 0 {
		t.Fatalf("the collector has %d spans, and %d wait; want a start and two checkpoints", len(spans), len(tr.spans))
	}
	for i, want := range []span{{Name: "start", Start: "1800000000000000000", End: "1800000003000000000"}, {Name: "checkpoint", Start: "1800000000000000000", End: "1800000001000000000"}, {Name: "checkpoint", Start: "1800000000000000000", End: "1800000001000000000", Status: spanStatus{2, "a disk is full"}}} {
		if s := spans[i]; s.Name != want.Name || s.Start != want.Start || s.End != want.End || s.Status != want.Status || len(s.TraceID) != 32 || len(s.SpanID) != 16 {
			t.Errorf("span %d is %+v, want %+v", i, s, want)
		}
	}
	if want := numberOf("weir.restored_epoch", int64(7)); !slices.Contains(spans[0].Attributes, want) {
		t.Errorf("the start has %v, want %v", spans[0].Attributes, want)
	}
	if _, err := Start(nil, nil); err != nil {
		t.Error(err)
	}
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "collector:4318")
	if _, err := Start(nil, nil); err == nil {
		t.Error("a collector without a scheme is taken")
	}
}
