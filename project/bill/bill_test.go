package bill

import (
	"math"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/cost"
)

func table(name string) api.Dataset { return api.Dataset{Kind: api.TableDataset, Name: name} }

// Each table counts once, and only if its store charges for requests.
func TestOfJob(t *testing.T) {
	topic := api.Dataset{Kind: api.TopicDataset, Name: "in"}
	outputs := []api.Output{
		{Dataset: table("a"), Inputs: []api.Input{{Dataset: table("in")}, {Dataset: topic}, {Dataset: table("/local")}}},
		{Dataset: table("s3://b/b"), Inputs: []api.Input{{Dataset: table("in")}, {Dataset: table("a")}}},
		{Dataset: table("errors"), Mode: api.WriteDeadLetters},
	}
	for b, want := range map[api.Billing]cost.Job{
		{}:                  {Outputs: 1},
		{Checkpoints: true}: {Checkpoints: true, Outputs: 1, OtherSinks: true},
		{Lake: true}:        {Inputs: 1, Outputs: 2},
	} {
		b.Interval = time.Hour
		idle := want.IdleMinute().Monthly(time.Minute)
		got := OfJob(b, "j", outputs, 0, nil)
		if got.Idle != idle || got.Busy != idle+want.Checkpoint().Monthly(time.Hour) {
			t.Errorf("%+v: got %+v, want the cost of %+v", b, got, want)
		}
		if got := OfJob(b, "j", outputs, -1, nil); got.Busy != idle {
			t.Errorf("%+v: checkpoints on demand cost %+v", b, got)
		}
	}
	if got := Sum([]api.JobCost{OfJob(api.Billing{}, "j", outputs[:1], 0, nil)}); got != nil {
		t.Errorf("local folders cost %+v", got)
	}
}

// Sinks that are not views share one more journal entry, and each of their tables gets a checksum file.
func TestOtherSinksCostMore(t *testing.T) {
	view := api.Output{Dataset: table("a"), Mode: api.WriteView}
	plain := api.Output{Dataset: table("a"), Mode: api.WriteAppend}
	topic := api.Output{Dataset: api.Dataset{Kind: api.TopicDataset}, Mode: api.WriteAppend}
	letters := api.Output{Dataset: table("errors"), Mode: api.WriteDeadLetters}
	busy := func(outputs ...api.Output) float64 {
		return OfJob(api.Billing{Checkpoints: true, Lake: true}, "j", outputs, time.Second, nil).Busy
	}
	for want, outputs := range [][]api.Output{{view, letters}, {view, topic}, {plain, topic}} {
		got := (busy(outputs...) - busy(view)) / cost.Requests{Writes: 1}.Monthly(time.Second)
		if math.Abs(got-float64(want)) > 1e-6 {
			t.Errorf("%+v take %v more PUTs than a view, want %d", outputs, got, want)
		}
	}
}

func TestSum(t *testing.T) {
	got := Sum([]api.JobCost{
		{Job: "quiet", Cost: api.Cost{Idle: 1, Busy: 9, Measured: new(2.0)}}, {Job: "free"},
		{Job: "new", Cost: api.Cost{Idle: 1, Busy: 3}}, {Job: "files", Cost: api.Cost{Measured: new(5.0)}},
	})
	if len(got.Jobs) != 3 || got.Jobs[0].Job != "files" || got.Jobs[2].Job != "quiet" ||
		got.Total.Idle != 2 || got.Total.Busy != 12 || *got.Total.Measured != 7 {
		t.Errorf("got %+v", got)
	}
}
