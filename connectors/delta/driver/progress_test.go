package driver

import (
	"encoding/json"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/stream/spi"
)

func handlesOfProgress(all ...spi.Progress) (handles []dataflow.CommitHandle) {
	for _, p := range all {
		handles = append(handles, dataflow.CommitHandle{Seq: spi.ProgressSeq, Data: must(json.Marshal(p))})
	}
	return handles
}

func TestReadProgress(t *testing.T) {
	source := func(name dataflow.OperatorID, position string) spi.Progress {
		return spi.Progress{Operator: name, Splits: []dataflow.SplitState{{Split: commits, Position: []byte(position)}}}
	}
	got := must(ReadProgress(spi.Env{Operator: "snk"}, 1, handlesOfProgress(
		source("view", `{"table": "v", "version": 3, "reflects": {"t": {"min": 4, "max": 4}}}`),
		source("table", `{"table": "t", "version": 7}`),
		source("snapshot", `{"table": "s", "version": 1, "initial": true}`),
		spi.Progress{Operator: "snk", Watermark: 20},
		spi.Progress{Operator: "snk", Watermark: dataflow.MinTime, IdleAt: new(dataflow.MinTime)},
	)))
	want := progress.Versions{"v": {Min: 2, Max: 2}, "t": {Min: 4, Max: 6}}
	if !maps.Equal(got.Reflects, want) || got.Watermark == nil || *got.Watermark != 20 || got.Idle {
		t.Errorf("got %+v, want the watermark 20 and the versions %v", got, want)
	}
}

type steeredMaker struct {
	maker[item]
	last spi.Steering
}

func (m *steeredMaker) Steer(to spi.Steering) { m.last = to }

// A source finds the writers of its first snapshot, keeps them in its position, and forgets those that finish.
func TestASourceFollowsSeveralWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStage(t)
		s.store = deltalake.NewMemoryStore(time.Now)
		outside := s.lake(nil)
		commit := func(job dataflow.Pipeline, epoch dataflow.Epoch, watermark int64, rows ...item) {
			e := env[item](s, 0, 1)
			times := progress.Times{Lags: map[string]int64{"id": 0}}
			if job == "a" {
				times.LongestTimeout = 300
			}
			e.Pipeline, e.Hooks = job, []spi.Hook{spec.ProgressHook(times)}
			var prepared []dataflow.CommitHandle
			if rows != nil {
				w := s.writer(e, nil)
				write(s, w, rows...)
				prepared, _ = s.prepare(w, 0, epoch)
			}
			c := must(s.sink().OpenCommitter(t.Context(), e))
			defer c.Close()
			own := spi.Progress{Operator: e.Operator, Watermark: watermark, Ended: watermark == dataflow.MaxTime}
			s.commit(c, epoch, append(prepared, handlesOfProgress(own)...))
		}
		var positions []dataflow.SplitState
		expect := func(on bool, watermark int64) {
			t.Helper()
			e, runner := env[item](s, 0, 1), new(steeredMaker)
			e.Hooks = []spi.Hook{spec.TimeColumnHook(e.Elem, progress.Column{Name: "id"})}
			r := must(Source{Store: s.sink().Store}.Open(t.Context(), e, positions, runner))
			defer r.Close()
			for range 20 { // a Poll ends with each file and each commit
				synctest.Wait()
				if _, _, err := r.Poll(batchOf[item](), 100, nil); err != nil {
					t.Fatal(err)
				}
			}
			positions = r.Snapshot()
			if want := (spi.Steering{On: on, Watermark: watermark, WriterTimeout: 300}); runner.last != want {
				t.Fatalf("got %+v, want %+v", runner.last, want)
			}
			e.Hooks = []spi.Hook{spec.ProgressHook(progress.Times{Lags: map[string]int64{"id": 0}, LongestTimeout: 5})}
			handles := handlesOfProgress(spi.Progress{Operator: "upstream", Splits: positions}, spi.Progress{Operator: e.Operator})
			if got := must(ReadProgress(e, 1, handles)).LongestTimeout; got != 300 {
				t.Fatalf("the next table records the timeout %d, want 300", got)
			}
		}
		commit("a", 1, 10, items(0, 1)...)
		commit("b", 1, 20, items(1, 2)...)
		expect(true, 10)
		commit("a", 2, 30, items(3, 4)...)
		s.add(outside, items(4, 5))
		must(outside.Optimize(t.Context(), deltalake.OptimizeOptions{}))
		expect(true, 20)
		commit("b", 2, dataflow.MaxTime)
		expect(true, 30)
		commit("a", 3, dataflow.MaxTime)
		expect(false, progress.None)
	})
}
