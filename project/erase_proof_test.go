package project_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/erase/search"
	"github.com/weirstream/weir/test/rig"
)

// An erasure is proved only if nothing is found, nothing is unsearched, and no unreached place is Weir's own.
func TestErasureProof(t *testing.T) {
	const who = "ann@shop.example"
	lake := deltalake.NewMemoryStore(now)
	columns := []api.IdentityColumn{{Identity: "email", Dataset: "s.t", Column: "to"}}
	r, err := erasure.Begin(t.Context(), lake, api.Erasure{Columns: columns}, map[string][]string{"email": {who}})
	rig.Check(t, err)
	l, err := erasure.Load(t.Context(), lake)
	rig.Check(t, err)
	inTable := func(f model.SearchedFile) []search.Outcome {
		f.Table, f.Path = "s/t", "s/t/to="+who+"/a.parquet"
		return []search.Outcome{{Root: model.LakeRoot, SearchResult: model.SearchResult{Files: []model.SearchedFile{f}}}}
	}
	match := func(columns ...string) (f model.SearchedFile) {
		for _, c := range columns {
			f.Matches = append(f.Matches, model.Match{Identity: "email", Column: c, Count: 1})
		}
		return f
	}
	var many []string
	for i := range 1001 {
		many = append(many, fmt.Sprint("note.", i))
	}
	for _, tt := range []struct {
		name      string
		unreached api.Unreached
		seen      erase.Seen
		proved    bool
	}{
		{name: "a topic keeps its records", unreached: api.Unreached{Kind: "topic", Name: "topic:a"}, proved: true},
		{name: "a view may keep a hash", unreached: api.Unreached{Kind: "table", Name: "s.t"}},
		{name: "a table that is declared unrelated", unreached: api.Unreached{Kind: "table", Name: "s.totals"}, proved: true},
		{name: "a savepoint stays", unreached: api.Unreached{Kind: "savepoint", Name: "pipelines/p/epochs/1"}},
		{name: "a kind of a later version", unreached: api.Unreached{Kind: "new", Name: "x"}},
		{name: "a match", seen: erase.Seen{Outcomes: inTable(match("notes"))}},
		{name: "an unrelated match", seen: erase.Seen{Outcomes: inTable(match("note", "note.text"))}, proved: true},
		{name: "an identity is never unrelated", seen: erase.Seen{Outcomes: inTable(match("to"))}},
		{name: "too many to list", seen: erase.Seen{Outcomes: inTable(match(many...))}},
		{name: "a damaged file", seen: erase.Seen{Outcomes: inTable(model.SearchedFile{Unreadable: "cut"})}},
		{name: "an unknown format", seen: erase.Seen{Outcomes: inTable(model.SearchedFile{Opaque: []model.Opaque{{}}})}},
		{name: "a lost node", seen: erase.Seen{Outcomes: []search.Outcome{{Root: "node", Node: "a", Err: errors.New(who)}}}},
		{name: "an index elsewhere", seen: erase.Seen{Indexed: []string{"s.t"}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := api.Erasure{ID: 1, Columns: columns, Finished: now()}
			e.Steps = []api.ErasureStep{{Action: model.EraseRows, Dataset: "s.t", Way: model.ByRetractions, Done: now()}}
			if tt.unreached.Kind != "" {
				e.Report(tt.unreached)
			}
			tt.seen.Finder, tt.seen.Unrelated = l.Finder(r), map[string][]string{"email": {"S.T.note", "s.t.to", "s.totals"}}
			tt.seen.Tables = func(context.Context, string) (deltalake.Store, error) { return deltalake.Sub(lake, "none"), nil }
			erase.Conclude(t.Context(), &e, tt.seen)
			var report strings.Builder
			erase.Describe(&report, e)
			text := report.String()
			if e.Proved != tt.proved || strings.Contains(text, "NOT PROVED") == tt.proved || strings.Contains(text, who) {
				t.Errorf("proved is %v, and the report\n%s", e.Proved, text)
			}
			isDoubted := strings.Contains(text, "because of: s.t") || strings.Contains(text, ", s.t")
			if strings.Contains(text, "purge") == isDoubted {
				t.Errorf("the table must be called purged exactly if nothing concerns it:\n%s", text)
			}
		})
	}
	// Advice to declare a column is given only where that can be an identity.
	schema := column.NewSchema(column.Col("id", column.Of(column.KindLong)), column.Col("d", column.Of(column.KindDouble)))
	table := deltalake.NewMemoryStore(now)
	_, err = deltalake.Create(t.Context(), table, deltalake.CreateOptions{Schema: schema})
	rig.Check(t, err)
	e := api.Erasure{Columns: columns}
	erase.Conclude(t.Context(), &e, erase.Seen{Finder: l.Finder(r), Outcomes: inTable(match("id", "d")),
		Tables: func(context.Context, string) (deltalake.Store, error) { return table, nil }})
	if found := e.Search.Found; !strings.HasPrefix(found[0].Cure, "declare s.t.id") || strings.Contains(found[1].Cure, "declare") {
		t.Errorf("got %+v", found)
	}
	e = api.Erasure{}
	if erase.Conclude(t.Context(), &e, erase.Seen{}); e.Proved {
		t.Error("an erasure that an earlier release has begun is proved without a search")
	}
}
