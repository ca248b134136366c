package outbox

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

type price struct {
	Cents int64 `json:"cents"`
}

// While a server stands still the sink takes rows until its quota waits in the lake. When the server is well again,
// every row arrives once.
func TestSinkWaitsForServer(t *testing.T) {
	const rows, quota = 150_000, 1 << 20
	got, well, wake := map[int64]int{}, make(chan struct{}), make(chan struct{}, 1)
	text, err := jsoncodec.New(reflect.TypeFor[price]())
	if err != nil {
		t.Fatal(err)
	}
	env := spi.Env{
		Pipeline: "p", Operator: "out", Parallelism: 1, Elem: reflect.TypeFor[price](), Value: text, Settings: map[string]string{"lake.root": t.TempDir()}, Log: slog.New(slog.DiscardHandler),
		Wake: func() {
			select {
			case wake <- struct{}{}:
			default:
			}
		},
	}
	o, err := option.Read("sink", option.Outbox(1000), map[string]string{"quota": "1MiB"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	w, err := Open(t.Context(), nil, "sink", "shop", env, o)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	c, err := Send(t.Context(), nil, "sink", env, func(_ context.Context, _ string, body []byte) error {
		<-well
		all, err := Rows(body)
		for _, row := range all {
			var p price
			if err := json.Unmarshal(row, &p); err != nil {
				return err
			}
			got[p.Cents]++
		}
		return err
	}, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	send := func(from, to int) int { // as far as the sink takes them
		var b batchtest.Batch[price]
		for n := from; n < to; n++ {
			*(*price)(b.Extend(1)) = price{Cents: int64(n)}
		}
		for at := 0; at < b.Len(); {
			n, err := w.Write(&b, at)
			if err != nil {
				t.Fatal(err)
			}
			if at += n; n == 0 && w.overQuota() {
				return from + at
			} else if n == 0 {
				<-wake // the lake is slower than we
			}
		}
		return to
	}
	commit := func(e dataflow.Epoch) <-chan error {
		said := make(chan spi.Prepared, 1)
		w.Prepare(e, false, func(p spi.Prepared, _ error) { said <- p })
		var handles []dataflow.CommitHandle
		for _, h := range (<-said).Handles {
			handles = append(handles, dataflow.CommitHandle{Data: h})
		}
		w.Completed(e)
		done := make(chan error, 1)
		go func() {
			_, err := c.Commit(t.Context(), e, handles)
			done <- err
		}()
		return done
	}

	at := send(0, 5000)
	first := commit(1)
	if at = send(at, rows); at == rows {
		t.Error("everything was taken while the server stood still")
	}
	size := int64(0)
	for o, err := range w.box.List(t.Context(), w.box.Folder, "") {
		if err != nil {
			t.Fatal(err)
		}
		size += o.Size
	}
	if size > quota+quota/10 {
		t.Errorf("%d bytes wait for the server", size)
	}
	close(well)
	if err := <-first; err != nil {
		t.Fatal(err)
	}
	if w.Finished(1); at < rows {
		<-wake
	}
	if at = send(at, rows); at != rows {
		t.Errorf("the sink takes no rows after %d, and nothing waits for the server", at)
	}
	if err := <-commit(2); err != nil {
		t.Fatal(err)
	}
	for n := range int64(rows) {
		if got[n] != 1 {
			t.Fatalf("row %d arrived %d times", n, got[n])
		}
	}
}
