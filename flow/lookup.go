package flow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"iter"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/codec"
	"github.com/weirstream/weir/internal/intake"
	"github.com/weirstream/weir/internal/record"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

const (
	mostAnswers = 100_000 // that are kept
	answerBytes = 1 << 20 // of one
)

// A lookup returns the row that has a value, nil if none has.
type lookup func(ctx context.Context, value string) (*Row, error)

// lookup makes that of a step. What it finds has the columns add.
func (b *builder) lookup(s *Settings, step, key string, add *column.Schema) lookup {
	wanted := &column.Schema{}
	spare := make([]bool, len(add.Fields))
	for i, f := range add.Fields {
		f.Nullable, spare[i] = true, true
		wanted.Fields = append(wanted.Fields, f)
	}
	read := func(text []byte, to *column.Batch) error { return codec.NewRowReader(wanted, spare).Read(text, to) }
	keep := s.Span("keep", 10*time.Minute)
	if s.Has("url") {
		token := s.Text("bearer")
		if token != "" { // a parameter of the job: subtasks get the secret that it names
			token = stream.Param(b.g, step+" "+token, token)
		}
		address := s.Text("url")
		return cached(keep, func(ctx context.Context, value string) (*Row, error) {
			text, err := ask(ctx, address, key, value, token)
			if err != nil || text == nil {
				return nil, err
			}
			made := column.NewBatch(wanted)
			if err := read(text, made); err != nil {
				return nil, refusedError{fmt.Errorf("the answer for %q: %w", value, err)}
			}
			return &Row{Batch: made}, nil
		})
	}
	open, name := fileRows, s.Text("file")
	if s.Has("table") {
		lake := b.lake
		name = s.Text("table")
		open = func(ctx context.Context, name string) iter.Seq2[*column.Batch, error] {
			return tableRows(ctx, lake, name)
		}
	}
	return whole(keep, func(ctx context.Context) (map[string]*Row, error) {
		all, err := index(open(ctx, name), key, wanted, read)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return all, nil
	})
}

// index reads rows by the values of their key.
func index(rows iter.Seq2[*column.Batch, error], key string, wanted *column.Schema, read func([]byte, *column.Batch) error) (map[string]*Row, error) {
	all, made := map[string]*Row{}, column.NewBatch(wanted)
	text := jsonOf()
	for b, err := range rows {
		if err != nil {
			return nil, err
		}
		at := b.Schema.Index(key)
		named := &column.Schema{Fields: slices.Clone(b.Schema.Fields)}
		for _, f := range append(slices.Clone(wanted.Fields), column.Field{Name: key}) {
			i := b.Schema.Index(f.Name)
			if i < 0 {
				return nil, fmt.Errorf("it has no column %s", f.Name)
			}
			named.Fields[i].Name = f.Name
		}
		for _, r := range record.All(&column.Batch{Schema: named, Len: b.Len, Columns: b.Columns}) {
			line, err := text.Append(nil, spi.Pointer(&r))
			if err == nil {
				err = read(line, made)
			}
			value := r.Value(at).Text()
			if err != nil {
				return nil, fmt.Errorf("the row of %q: %w", value, err)
			}
			if all[value] != nil {
				return nil, fmt.Errorf("two rows have the %s %q: one is looked up", key, value)
			}
			all[value] = &Row{Batch: made, At: int32(made.Len - 1)}
		}
	}
	return all, nil
}

func fileRows(ctx context.Context, name string) iter.Seq2[*column.Batch, error] {
	src, err := intake.Open(ctx, []string{name}, nil, intake.Options{})
	if err != nil {
		return func(yield func(*column.Batch, error) bool) { yield(nil, err) }
	}
	return src.Rows(ctx)
}

func tableRows(ctx context.Context, lake, name string) iter.Seq2[*column.Batch, error] {
	uri, err := driver.Find(ctx, name, lake, nil)
	var store deltalake.Store
	if err == nil {
		store, err = cloud.Open(ctx, uri)
	}
	var t *deltalake.Table
	if err == nil {
		t, err = deltalake.Open(ctx, store, deltalake.TableOptions{})
	}
	if err != nil {
		return func(yield func(*column.Batch, error) bool) { yield(nil, err) }
	}
	return t.Latest().Scan(ctx, deltalake.ScanOptions{})
}

// whole looks up in what load returns, which is loaded again after a while. Until then, and where it
// cannot be loaded again, the old one counts.
func whole(keep time.Duration, load func(ctx context.Context) (map[string]*Row, error)) lookup {
	var mu sync.Mutex
	var all map[string]*Row
	var until time.Duration
	wall := clock.Wall()
	return func(ctx context.Context, value string) (*Row, error) {
		mu.Lock()
		defer mu.Unlock()
		if all == nil || wall.Monotonic() > until {
			now, err := load(ctx)
			if err != nil && all == nil {
				return nil, err
			}
			if err == nil {
				all = now
			}
			until = wall.Monotonic() + keep
		}
		return all[value], nil
	}
}

// cached keeps what was found for a while, also that nothing was.
func cached(keep time.Duration, find lookup) lookup {
	type answer struct {
		row   *Row
		until time.Duration
	}
	var mu sync.Mutex
	known := map[string]answer{}
	wall := clock.Wall()
	return func(ctx context.Context, value string) (*Row, error) {
		mu.Lock()
		a, ok := known[value]
		mu.Unlock()
		if ok && wall.Monotonic() < a.until {
			return a.row, nil
		}
		row, err := find(ctx, value)
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		if len(known) >= mostAnswers {
			clear(known)
		}
		known[value] = answer{row, wall.Monotonic() + keep}
		return row, nil
	}
}

// ask returns the answer of a server for a value, nil if it knows none. The value is a parameter of
// the address and nothing else.
func ask(ctx context.Context, address, parameter, value, token string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, webclient.WithParameter(address, parameter, value), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := webclient.New().Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, answerBytes+1))
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusNotFound, resp.StatusCode == http.StatusGone, resp.StatusCode == http.StatusNoContent:
		return nil, nil
	case resp.StatusCode == http.StatusBadRequest, resp.StatusCode == http.StatusUnprocessableEntity:
		return nil, refusedError{fmt.Errorf("the server does not take %q: %s", value, resp.Status)}
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s answers %s", address, resp.Status)
	case len(body) > answerBytes || !json.Valid(body):
		return nil, errors.New(address + " does not answer with a JSON object of at most 1 MiB")
	}
	return body, nil
}

// paced returns what waits for the next turn, one each interval.
func paced(interval time.Duration) func(ctx context.Context) error {
	var mu sync.Mutex
	var next time.Duration
	wall := clock.Wall()
	return func(ctx context.Context) error {
		mu.Lock()
		now := wall.Monotonic()
		at := max(now, next)
		next = at + interval
		mu.Unlock()
		if at == now {
			return ctx.Err()
		}
		return clock.Sleep(ctx, wall, at-now)
	}
}

// shareOf reads "10%".
func shareOf(text string) (share float64, ok bool) {
	number, percent := strings.CutSuffix(strings.TrimSpace(text), "%")
	share, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if share /= 100; err != nil || !percent || share <= 0 || share > 1 {
		return 0, false
	}
	return share, true
}

// chosen tells whether a row is among a share of all. Rows that are alike stay or go together.
func chosen(text string, share float64) bool {
	h := fnv.New64a()
	h.Write([]byte(text)) //nolint:errcheck // a hash takes all
	x := h.Sum64()
	x ^= x >> 32 // the high bits of a short text hardly move
	x *= 0x9e3779b97f4a7c15
	return float64(x>>11)/math.Exp2(53) < share
}
