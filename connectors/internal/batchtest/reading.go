package batchtest

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A Reading is a source of changes of tables that a test reads.
type Reading struct {
	spi.Reader
	Got  Batch[string]
	t    *testing.T
	wake chan struct{}
}

// Read opens a source of pipeline shop. options are names and values in turn.
func Read(t *testing.T, driver spi.SourceDriver, settings map[string]string, restored []dataflow.SplitState, options ...string) (*Reading, error) {
	x := &Reading{t: t, wake: make(chan struct{}, 1)}
	o := map[string]string{}
	for i := 0; i < len(options); i += 2 {
		o[options[i]] = options[i+1]
	}
	value, err := formats.NewRaw(reflect.TypeFor[string]())
	if err != nil {
		return nil, err
	}
	x.Reader, err = driver.Open(t.Context(), spi.Env{
		Pipeline: "shop", Operator: "source", Parallelism: 1, Connector: dataflow.Connector{Options: o}, Settings: settings, Elem: reflect.TypeFor[string](), Value: value,
		Log: slog.New(slog.NewTextHandler(t.Output(), nil)), Count: func(string, int64) {}, Now: func() int64 { return 1 },
		Wake: func() {
			select {
			case x.wake <- struct{}{}:
			default:
			}
		},
	}, restored, Maker[string]{})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { x.Close() })
	wantIdler(t, x.Reader)
	return x, nil
}

// Rows waits for n rows and the end of their transaction, and returns what became of them: the kind of change, and the
// columns by name.
func (x *Reading) Rows(n int) (out []string) {
	x.t.Helper()
	incomplete := func() bool { return len(x.Got.Values) < n || x.Reader.(spi.Transactor).Within() }
	for incomplete() {
		_, k, err := x.Poll(&x.Got, 1000, nil)
		if err != nil {
			x.t.Fatal(err)
		}
		if k == 0 && incomplete() { // a poll without rows can end the transaction
			<-x.wake
		}
	}
	for _, text := range x.Got.Values {
		row := map[string]any{}
		if err := json.Unmarshal([]byte(text), &row); err != nil {
			x.t.Fatal(err)
		}
		line := fmt.Sprint(row["_change_type"])
		for _, k := range slices.Sorted(maps.Keys(row)) {
			if k != "_change_type" && k != "_commit_version" && k != "_commit_timestamp" {
				line += fmt.Sprintf(" %s=%v", k, row[k])
			}
		}
		out = append(out, line)
	}
	x.Got.Reset()
	return out
}

// SameTime tries a source that finds rows by a column of times: one is not passed over that comes when others with its time are
// known. source returns the driver with a clock, do runs a statement.
func SameTime(t *testing.T, source func(clock.Clock) spi.SourceDriver, settings map[string]string, do func(statements ...string)) {
	do("CREATE TABLE times (id int PRIMARY KEY, at timestamp NULL)", "INSERT INTO times VALUES (1, '2026-03-01 12:00:05')")
	c := clock.NewFake(time.Unix(0, 0))
	x, err := Read(t, source(c), settings, nil, "tables", "times", "growing", "at")
	if err == nil {
		err = c.AwaitPending(t.Context(), 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	do("INSERT INTO times VALUES (2, '2026-03-01 12:00:05'), (3, '2026-03-01 12:00:06')")
	defer Walk(t, c)()
	rows := x.Rows(2)
	if slices.Sort(rows); !strings.Contains(rows[0], "id=1") || !strings.Contains(rows[1], "id=2") {
		t.Errorf("got %s", rows)
	}
}

// Walk lets a clock go on whenever somebody waits for it, until stop is called.
func Walk(t *testing.T, c *clock.Fake) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var steps sync.WaitGroup
	steps.Go(func() {
		for c.AwaitPending(ctx, 1) == nil {
			c.Step()
		}
	})
	return func() { cancel(); steps.Wait() }
}
