package browse

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/index"
)

// FromIndex answers a lookup from an index. If none can, the result names no index, and Lake.Lookup must answer.
func FromIndex(
	ctx context.Context, set *index.Set, who catalog.Person, database, table string, r api.LookupRequest,
) (none api.LookupResult, err error) {
	rights, err := set.Rights(ctx)
	if err != nil {
		return none, api.Wrap(api.Internal, err)
	}
	if err := rights.Read(ctx, who, catalog.OnTable(database, table)); err != nil {
		return none, err
	}
	fresh := index.Freshness{MinVersion: r.MinVersion}
	if r.MaxLag != nil {
		fresh.MaxLag = cmp.Or(*r.MaxLag, -1)
	}
	h := set.Find(database, table, r.Columns, fresh.MaxLag)
	if h == nil {
		return none, nil
	}
	keys, _, mistake := parseKeys(h.Schema(), r)
	if mistake != nil { // the table may have wider types by now
		return none, nil
	}
	page := NewRowPage(r.Limit)
	page.Columns = columnsOf(h.Schema())
	version, ok := h.Lookup(keys, fresh, func(b *column.Batch, i int) bool {
		err = page.addFrom(b, i)
		return err == nil
	})
	if !ok || err != nil && !errors.Is(err, ErrPageFull) {
		return none, err
	}
	return api.LookupResult{Rows: page.Rows, Version: version, Index: h.Name()}, nil
}

// Lookup answers a lookup by scanning the newest version of a table.
func (l *Lake) Lookup(ctx context.Context, database, table string, r api.LookupRequest) (api.LookupResult, error) {
	s, err := l.readable(ctx, database, table, nil)
	if err != nil {
		return api.LookupResult{}, err
	}
	if s.Version() < r.MinVersion {
		return api.LookupResult{}, api.Errorf(api.Conflict,
			"the table is at version %d, and min_version is %d: wait for that commit, or lower it", s.Version(), r.MinVersion)
	}
	keys, positions, err := parseKeys(s.Schema(), r)
	if err != nil {
		return api.LookupResult{}, err
	}
	page := NewRowPage(r.Limit)
	page.Columns = columnsOf(s.Schema())
	if err := fillMatches(ctx, page, s, keys, positions); err != nil && !errors.Is(err, ErrPageFull) {
		return api.LookupResult{}, err
	}
	return api.LookupResult{Rows: page.Rows, Version: s.Version()}, nil
}

func fillMatches(ctx context.Context, page *RowPage, s *deltalake.Snapshot, keys []*column.Vector, at []int) error {
	wanted := map[string]bool{}
	var key []byte
	for i := range keys[0].Len {
		key = key[:0]
		for _, v := range keys {
			key = v.AppendSortKey(key, i, column.Order{})
		}
		wanted[string(key)] = !slices.ContainsFunc(keys, func(v *column.Vector) bool { return v.Null(i) })
	}
	filter := rangeOf(s.Schema().Fields[at[0]].Name, keys[0])
	for b, err := range s.Scan(ctx, deltalake.ScanOptions{Filter: filter, Parallelism: 2, BatchRows: 1024}) {
		for i := 0; err == nil && i < b.Len; i++ {
			key = key[:0]
			for _, c := range at {
				key = b.Columns[c].AppendSortKey(key, i, column.Order{})
			}
			if wanted[string(key)] {
				err = page.addFrom(b, i)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rangeOf returns a filter that lets a scan skip the files and pages outside some integers or strings, or nil.
func rangeOf(name string, v *column.Vector) *expr.Expr {
	var values []column.Scalar
	for i := range v.Len {
		if x := column.ScalarAt(v, i); x.Kind == column.IntScalar || v.Type.Kind == column.KindString && !v.Null(i) {
			values = append(values, x)
		}
	}
	if values == nil {
		return nil
	}
	slices.SortFunc(values, func(a, b column.Scalar) int {
		return cmp.Or(cmp.Compare(a.Int, b.Int), cmp.Compare(a.Str, b.Str))
	})
	bound := func(op string, x column.Scalar) *expr.Expr {
		return expr.Binary(op, &expr.Expr{Op: "col", Name: []string{name}}, &expr.Expr{Op: "lit", Val: x})
	}
	return expr.And(bound(">=", values[0]), bound("<=", values[len(values)-1]))
}

// parseKeys returns a vector for each column of a request, and its position in the schema.
func parseKeys(schema *column.Schema, r api.LookupRequest) (keys []*column.Vector, positions []int, err error) {
	if positions, err = index.KeyColumns(schema, r.Columns); err != nil {
		return nil, nil, api.Wrap(api.InvalidRequest, err)
	}
	for _, c := range positions {
		keys = append(keys, column.NewVector(schema.Fields[c].Type))
	}
	for i, key := range r.Keys {
		if len(key) != len(keys) {
			return nil, nil, api.Errorf(api.InvalidRequest,
				"key %d has %d values: give one for each of the %d columns", i+1, len(key), len(keys))
		}
		for c, value := range key {
			if !appendJSON(keys[c], value) {
				return nil, nil, api.Errorf(api.InvalidRequest,
					"key %d has %.80s for %s: give a value of the type %s", i+1, value, r.Columns[c], keys[c].Type)
			}
		}
	}
	return keys, positions, nil
}

// appendJSON is the reverse of JSONValue for a primitive type. A number may be in quotes.
func appendJSON(v *column.Vector, value json.RawMessage) bool {
	text := string(value)
	if text == "null" {
		v.AppendNull()
		return true
	}
	quoted := json.Unmarshal(value, &text) == nil
	switch v.Type.Kind {
	case column.KindString:
		v.AppendString(text)
		return quoted
	case column.KindBinary:
		raw, err := base64.StdEncoding.DecodeString(text)
		v.AppendBytes(raw)
		return quoted && err == nil
	case column.KindDate:
		text = strings.TrimSuffix(text, "T00:00:00Z")
	}
	return text != "" && column.ParsePartitionValue(v, &text) == nil
}
