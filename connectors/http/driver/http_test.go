package driver

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	httpdecl "github.com/weirstream/weir/connectors/http"
	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

type price struct {
	SKU   string `json:"sku"`
	Cents int64  `json:"cents"`
}

var noon = time.Date(2026, 3, 1, 12, 7, 0, 0, time.UTC)

// A stage is a server and a clock, which goes on whenever somebody waits for it.
type stage struct {
	*httptest.Server
	t      *testing.T
	clock  *clock.Fake
	wake   chan struct{}
	asked  atomic.Int64
	log    strings.Builder
	answer func(n int, w http.ResponseWriter, r *http.Request)
}

func newStage(t *testing.T, answer func(n int, w http.ResponseWriter, r *http.Request)) *stage {
	s := &stage{t: t, clock: clock.NewFake(noon), wake: make(chan struct{}, 1), answer: answer}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.answer(int(s.asked.Add(1)-1), w, r)
	}))
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for s.clock.AwaitPending(ctx, 1) == nil {
			s.clock.Step()
		}
	})
	t.Cleanup(func() { cancel(); wg.Wait(); s.Close() })
	return s
}

func open[T any](s *stage, restored []dataflow.SplitState, options ...httpdecl.SourceOption) (spi.Reader, error) {
	s.t.Helper()
	src := httpdecl.Source(s.URL+"/items?tick={tick}", stream.JSON[T](), options...)
	if src.Err != nil {
		return nil, src.Err
	}
	c := dataflow.Connector{Kind: httpdecl.Kind, Format: "json", Options: src.Options}
	elem := reflect.TypeFor[T]()
	value := elem
	if f, ok := httpdecl.ValueField(elem); ok {
		value = f.Type
	}
	json, err := jsoncodec.New(value)
	if err != nil {
		s.t.Fatal(err)
	}
	r, err := Source{Clock: s.clock}.Open(context.Background(), spi.Env{
		Parallelism: 1, Connector: c, Elem: elem, Value: json, Log: slog.New(slog.NewTextHandler(&s.log, nil)), Count: func(string, int64) {},
		Wake: func() {
			select {
			case s.wake <- struct{}{}:
			default:
			}
		},
	}, restored, nil)
	if err == nil {
		s.t.Cleanup(func() { r.Close() })
	}
	return r, err
}

// take polls until want rows came, the reader has ended or failed.
func take[T any](s *stage, r spi.Reader, want int) (out []T, err error) {
	s.t.Helper()
	for len(out) < want && !r.Ended() {
		b := &batchtest.Batch[T]{}
		_, n, err := r.Poll(b, min(2, want-len(out)), nil)
		if err != nil {
			return out, err
		}
		out = append(out, b.Values...)
		if n > 0 || r.Ended() {
			continue
		}
		select {
		case <-s.wake:
		case <-s.t.Context().Done():
			s.t.Fatal("no wake-up")
		}
	}
	return out, nil
}

const all = 1 << 30

func items(from, n int) string {
	var parts []string
	for i := range n {
		parts = append(parts, fmt.Sprintf(`{"sku":"A%d","cents":%d}`, from+i, 100*(from+i)))
	}
	return strings.Join(parts, ",")
}
