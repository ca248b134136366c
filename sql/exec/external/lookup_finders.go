package external

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/tablecopy"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the finders of the step that enriches rows by a key. A finder maps the text of a key to at most one
// row:
//   - For an HTTP service, it sends a GET request for the key and caches the response (httpLookup, withCache).
//   - For a file, it loads all rows into memory and reloads them periodically (fileLoader, withReload).
//   - For a Delta table, it keeps a local copy that can spill to disk, and updates it periodically (tableLoader).
//
// Keys must be unique in a file or a table. If a reload fails, for example because of a duplicate key, the previous
// rows stay in use. The subtasks in a process share a finder. Its memory counts against the job's limit, and none of it
// is checkpointed.

const (
	maxCacheEntries  = 100_000 // in the cache of one finder
	maxResponseBytes = 1 << 20 // of one HTTP response
)

// A finder returns the row with a key, or nil if there is none.
type finder func(ctx context.Context, value string) (*Row, error)

// newFinder returns the finder of a step. The rows that it finds have the columns that the step adds.
func (b *Builder) newFinder(step string, op plan.Lookup) finder {
	// All columns are read as nullable here. appendFound rejects a null where the step allows none.
	wanted := &column.Schema{}
	optional := make([]bool, len(op.Add))
	for i, f := range op.Add {
		f.Nullable, optional[i] = true, true
		wanted.Fields = append(wanted.Fields, f)
	}
	read := func(text []byte, to *column.Batch) error {
		return jsoncodec.NewRowReader(wanted, optional).Read(text, to)
	}
	if op.URL != "" {
		token := b.declareCredential(step, op.Bearer)
		return withCache(op.Keep, func(ctx context.Context, value string) (*Row, error) {
			text, err := httpLookup(ctx, op.URL, op.Key, value, token(ctx).Reveal())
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
	e := &enrichment{key: op.Key, wanted: wanted, layout: column.NewLayout(wanted), read: read}
	if op.Table != "" {
		return withReload(op.Table, op.Keep, b.tableLoader(op.Table, e))
	}
	return withReload(op.File, op.Keep, fileLoader(op.File, e))
}

// An enrichment converts the rows of a file or a table to the columns that a step adds.
type enrichment struct {
	key    string
	wanted *column.Schema
	layout *column.Layout
	read   func(json []byte, to *column.Batch) error
}

// columns returns the columns to read: those that the step adds, and the key.
func (e *enrichment) columns() []column.Field {
	return append(slices.Clone(e.wanted.Fields), column.Field{Name: e.key})
}

// enrichKey returns the key of a value. It begins with the length, so that no key is a prefix of another.
func enrichKey(value string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(value))), value...)
}

// duplicateError takes a key that enrichKey has made, and cuts off its length.
func (e *enrichment) duplicateError(key string) error {
	return fmt.Errorf("two rows have the %s %q: one is looked up", e.key, key[4:])
}

// encode is a tablecopy.EncodeFunc. It converts each row through JSON, so that the values get the types that the step
// declares, by the same rules as an HTTP response.
func (e *enrichment) encode(b *column.Batch, emit func(row int, key, value []byte)) error {
	named := &column.Schema{Fields: slices.Clone(b.Schema.Fields)}
	for _, f := range e.columns() {
		i := b.Schema.Index(f.Name)
		if i < 0 {
			return fmt.Errorf("it has no column %s", f.Name)
		}
		named.Fields[i].Name = f.Name
	}
	at, made := b.Schema.Index(e.key), column.NewBatch(e.wanted)
	var packed []byte
	for i, r := range record.All(&column.Batch{Schema: named, Len: b.Len, Columns: b.Columns}) {
		line, err := operator.RowJSON.Append(nil, spi.Pointer(&r))
		if err == nil {
			err = e.read(line, made)
		}
		value := r.Value(at).Text()
		if err != nil {
			return fmt.Errorf("the row of %q: %w", value, err)
		}
		packed = e.layout.Append(packed[:0], made.Columns, made.Len-1)
		emit(i, enrichKey(value), packed)
	}
	return nil
}

// decode returns the row of a value that encode has made, or nil if none was found.
func (e *enrichment) decode(packed string, found bool) (*Row, error) {
	if !found {
		return nil, nil
	}
	made, err := operator.UnpackBatch(e.wanted, e.layout, column.Packed(packed))
	return &Row{Batch: made}, err
}

// A loader reads the current rows of a file or a table. Its calls do not overlap.
type loader func(ctx context.Context) (finder, error)

func (b *Builder) tableLoader(name string, e *enrichment) loader {
	shared := b.newSharedCopy(name, e.columns(), 0, tablecopy.Options{Encode: e.encode, Duplicate: e.duplicateError})
	return func(ctx context.Context) (finder, error) {
		table, err := shared.update(ctx)
		return func(_ context.Context, value string) (*Row, error) {
			packed, found := "", false
			err := table.Read(func(v *tablecopy.View) error {
				return v.Get(enrichKey(value), func(row string) bool {
					packed, found = row, true
					return false
				})
			})
			if err != nil {
				return nil, err
			}
			return e.decode(packed, found)
		}, err
	}
}

func fileLoader(name string, e *enrichment) loader {
	use := jobmem.Use{What: "the rows of its lookup file", Cure: "Import the file into a Delta table and look that up"}
	var inUse *jobmem.Reservation
	return func(ctx context.Context) (finder, error) {
		memory := jobmem.FromContext(ctx).Pinned(use)
		all, err := e.readFile(ctx, name, memory)
		if err != nil {
			memory.Release()
			return nil, err
		}
		// The old rows count as memory in use until the new ones have replaced them.
		inUse.Release()
		inUse = memory
		return func(_ context.Context, value string) (*Row, error) {
			packed, found := all[string(enrichKey(value))]
			return e.decode(packed, found)
		}, nil
	}
}

func (e *enrichment) readFile(ctx context.Context, name string, memory *jobmem.Reservation) (map[string]string, error) {
	src, err := intake.Open(ctx, []string{name}, nil, intake.Options{})
	if err != nil {
		return nil, err
	}
	all, bytes := map[string]string{}, 0
	var duplicate error
	add := func(_ int, key, value []byte) {
		_, found := all[string(key)]
		if found && duplicate == nil {
			duplicate = e.duplicateError(string(key))
		}
		all[string(key)] = string(value)
		bytes += len(key) + len(value) + operator.RowOverhead
	}
	for b, err := range src.Rows(ctx) {
		if err == nil {
			err = e.encode(b, add)
		}
		if err := cmp.Or(duplicate, err, memory.Resize(int64(bytes))); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// withReload returns a finder that uses the result of load, and loads again on the first lookup after ttl. If a reload
// fails, the old rows stay in use for another ttl. Lookups fail only until one load has succeeded.
func withReload(name string, ttl time.Duration, load loader) finder {
	var mu sync.Mutex
	var find finder
	var until time.Duration
	wall := clock.Wall()
	current := func(ctx context.Context) (finder, error) {
		mu.Lock()
		defer mu.Unlock()
		if find != nil && wall.Monotonic() <= until {
			return find, nil
		}
		loaded, err := load(ctx)
		if err == nil {
			find = loaded
		} else {
			err = fmt.Errorf("%s: %w", name, err)
		}
		if find == nil {
			return nil, err
		}
		spi.Requests(ctx).Report("the lookup table", err)
		until = wall.Monotonic() + ttl
		return find, nil
	}
	return func(ctx context.Context, value string) (*Row, error) {
		find, err := current(ctx)
		if err != nil {
			return nil, err
		}
		return find(ctx, value)
	}
}

// withCache caches the results of find for ttl, including the result that a key has no row. Errors are not cached.
func withCache(ttl time.Duration, find finder) finder {
	type entry struct {
		row   *Row
		until time.Duration
		bytes int64
	}
	var mu sync.Mutex
	var memory *jobmem.Reservation
	entries, bytes := map[string]entry{}, int64(0)
	wall := clock.Wall()
	return func(ctx context.Context, value string) (*Row, error) {
		mu.Lock()
		a, ok := entries[value]
		mu.Unlock()
		if ok && wall.Monotonic() < a.until {
			return a.row, nil
		}
		// The lock is not held here, so concurrent lookups of one key may each call find.
		row, err := find(ctx, value)
		if err != nil {
			return nil, err
		}
		mu.Lock()
		defer mu.Unlock()
		if memory == nil {
			memory = jobmem.FromContext(ctx).Spillable()
		}
		// There is no eviction order. The whole cache is dropped when it is full or the job is short of memory.
		if memory.Report(bytes) || len(entries) >= maxCacheEntries {
			clear(entries)
			bytes = 0
		}
		a = entry{row, wall.Monotonic() + ttl, int64(len(value)) + operator.RowOverhead}
		if row != nil {
			a.bytes += row.Bytes() + int64(len(row.Batch.Columns))*int64(unsafe.Sizeof(column.Vector{}))
		}
		bytes += a.bytes - entries[value].bytes
		entries[value] = a
		return row, nil
	}
}

// httpLookup returns the JSON response of a service for a key, or nil if the service does not know the key. The key is
// sent only as a query parameter, so the data cannot choose another host or path.
func httpLookup(ctx context.Context, address, parameter, value, token string) ([]byte, error) {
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
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes+1))
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusNotFound, resp.StatusCode == http.StatusGone, resp.StatusCode == http.StatusNoContent:
		return nil, nil
	case resp.StatusCode == http.StatusBadRequest, resp.StatusCode == http.StatusUnprocessableEntity:
		return nil, badRowError{fmt.Errorf("the server does not take %q: %s", value, resp.Status)}
	case resp.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("%s answers %s", address, resp.Status)
	case len(body) > maxResponseBytes || !json.Valid(body):
		return nil, errors.New(address + " does not answer with a JSON object of at most 1 MiB")
	}
	return body, nil
}
