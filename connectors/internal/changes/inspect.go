package changes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
)

// PlaceOf returns the position in the state of a source. It is zero if there is none.
func PlaceOf(read []dataflow.SplitState) (at Place, err error) {
	for _, st := range read {
		if err := json.Unmarshal(st.Position, &at); err != nil {
			return at, fmt.Errorf("restored state of split %q is damaged: %q", st.Split, st.Position)
		}
	}
	return at, nil
}

// Passed returns a function that reports whether a position has a whole snapshot and has reached a place in the log.
func Passed(s Server, place string) func([]dataflow.SplitState) bool {
	return func(read []dataflow.SplitState) bool {
		p, err := PlaceOf(read)
		return err == nil && p.At != "" && p.Until == "" && len(p.Parts) == 0 && s.Reached(p.At, place)
	}
}

// restart returns the position from which all tables get a new snapshot, which replaces the rows that were read.
func (p Place) restart(id string) Place {
	next := Place{Snapshot: id, Tables: map[string]uint32{}}
	for name := range p.Tables {
		next.Tables[name] = ^uint32(0)
	}
	return next
}

// ColumnsOf returns the columns of those of some tables that exist.
func ColumnsOf(ctx context.Context, server Server, tables []string) (map[string]*column.Schema, error) {
	s, err := server.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	all := map[string]*column.Schema{}
	for _, name := range tables {
		rel, err := server.Find(ctx, s, name)
		if errors.As(err, new(MissingError)) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all[name] = new(column.Schema)
		for _, c := range rel.Columns {
			all[name].Fields = append(all[name].Fields, column.Col(c.Name, c.Type))
		}
	}
	return all, nil
}

// CheckSnapshot returns a spec.HistoryGap unless a new reader starts with a snapshot and then follows the log.
func (o *Options) CheckSnapshot() error {
	if !o.Logged() || o.FromNow {
		return spec.HistoryGap{Cause: "the database does not keep the records that were read"}
	}
	return nil
}
