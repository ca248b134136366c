package batchtest

import (
	"log/slog"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A Desk reads sources of bytes for a test, as a subtask does.
type Desk struct {
	T        *testing.T
	Settings map[string]string
	Log      *slog.Logger // nil: what is said is dropped
	Note     func(string) // nil: nobody listens

	wake chan struct{}
}

// Open opens a source.
func (d *Desk) Open(driver spi.SourceDriver, src stream.Source[[]byte], restored []dataflow.SplitState) (spi.Reader, error) {
	d.T.Helper()
	if src.Err != nil {
		return nil, src.Err
	}
	raw, err := formats.Codec("raw", reflect.TypeFor[[]byte]())
	if err != nil {
		return nil, err
	}
	if d.wake == nil {
		d.wake = make(chan struct{}, 1)
	}
	if d.Log == nil {
		d.Log = slog.New(slog.DiscardHandler)
	}
	return driver.Open(d.T.Context(), spi.Env{
		Pipeline: "p", Operator: "in", Attempt: 1, Parallelism: 1, Connector: dataflow.Connector{Kind: src.Kind, Format: "raw", Options: src.Options},
		Elem: reflect.TypeFor[[]byte](), Value: raw, Settings: d.Settings, Log: d.Log, Count: func(string, int64) {}, Note: d.Note,
		Wake: func() {
			select {
			case d.wake <- struct{}{}:
			default:
			}
		},
	}, restored, nil)
}

// Take waits for n rows and bad records, or the end.
func (d *Desk) Take(r spi.Reader, n int) (rows []string, bad []spi.Rejected) {
	d.T.Helper()
	for len(rows)+len(bad) < n && !r.Ended() {
		b := &Batch[[]byte]{}
		_, got, err := r.Poll(b, min(3, n-len(rows)-len(bad)), &bad)
		if err != nil {
			d.T.Fatal(err)
		}
		for _, v := range b.Values {
			rows = append(rows, string(v))
		}
		if got > 0 || r.Ended() || len(rows)+len(bad) >= n {
			continue
		}
		select {
		case <-d.wake:
		case <-d.T.Context().Done():
			d.T.Fatal("no wake-up")
		}
	}
	return rows, bad
}
