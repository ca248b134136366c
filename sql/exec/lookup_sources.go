package exec

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

const (
	mostAnswers = 100_000 // that are kept
	answerBytes = 1 << 20 // of one
)

// A finder returns the row that has a value, nil if none has.
type finder func(ctx context.Context, value string) (*Row, error)

// finder makes that of a step. What it finds has the columns that the step adds.
func (b *builder) finder(step string, op plan.Lookup) finder {
	wanted := &column.Schema{}
	spare := make([]bool, len(op.Add))
	for i, f := range op.Add {
		f.Nullable, spare[i] = true, true
		wanted.Fields = append(wanted.Fields, f)
	}
	read := func(text []byte, to *column.Batch) error { return jsoncodec.NewRowReader(wanted, spare).Read(text, to) }
	if op.URL != "" {
		token := b.credential(step, op.Bearer)
		return cached(op.Keep, func(ctx context.Context, value string) (*Row, error) {
			text, err := ask(ctx, op.URL, op.Key, value, token(ctx).Reveal())
			if err != nil || text == nil {
				return nil, err
			}
			made := column.NewBatch(wanted)
			if err := read(text, made); err != nil {
				return nil, badRowError{fmt.Errorf("the answer for %q: %w", value, err)}
			}
			return &Row{Batch: made}, nil
		})
	}
	open, name := fileRows, op.File
	if op.Table != "" {
		open, name = b.lakeTables().rows, op.Table
	}
	return whole(op.Keep, func(ctx context.Context) (map[string]*Row, error) {
		all, err := index(open(ctx, name), op.Key, wanted, read)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return all, nil
	})
}

// index reads rows by the values of their key.
func index(rows iter.Seq2[*column.Batch, error], key string, wanted *column.Schema, read func([]byte, *column.Batch) error) (map[string]*Row, error) {
	all, made := map[string]*Row{}, column.NewBatch(wanted)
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
			line, err := rowJSON.Append(nil, spi.Pointer(&r))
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

// lakeTables reads the tables that lookups name.
type lakeTables struct {
	root string
	open tablestore.Opener
}

func (b *builder) lakeTables() lakeTables {
	return lakeTables{root: b.Lake, open: tablestore.NewOpener(b.Connectors.LakeStores())}
}

func (l lakeTables) rows(ctx context.Context, name string) iter.Seq2[*column.Batch, error] {
	s, err := l.latestVersion(ctx, name)
	if err != nil {
		return func(yield func(*column.Batch, error) bool) { yield(nil, err) }
	}
	return s.Scan(ctx, deltalake.ScanOptions{})
}

func (l lakeTables) latestVersion(ctx context.Context, name string) (*deltalake.Snapshot, error) {
	uri, err := driver.Find(ctx, l.open, name, l.root)
	var store deltalake.Store
	if err == nil {
		store, err = l.open(ctx, uri)
	}
	var t *deltalake.Table
	if err == nil {
		t, err = deltalake.Open(ctx, store, deltalake.TableOptions{})
	}
	if err != nil {
		return nil, err
	}
	return t.Latest(), nil
}

// whole looks up in what load returns, which is loaded again after a while. Until then, and where it
// cannot be loaded again, the old one counts.
func whole(keep time.Duration, load func(ctx context.Context) (map[string]*Row, error)) finder {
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
			spi.Requests(ctx).Report("the lookup table", err)
			if err == nil {
				all = now
			}
			until = wall.Monotonic() + keep
		}
		return all[value], nil
	}
}

// cached keeps what was found for a while, also that nothing was.
func cached(keep time.Duration, find finder) finder {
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
		return nil, badRowError{fmt.Errorf("the server does not take %q: %s", value, resp.Status)}
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s answers %s", address, resp.Status)
	case len(body) > answerBytes || !json.Valid(body):
		return nil, errors.New(address + " does not answer with a JSON object of at most 1 MiB")
	}
	return body, nil
}
