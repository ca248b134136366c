package web

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

func TestLookup(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	writeTable(t, filepath.Join(c.lake, "gold", "t"), "a", "b", "c")
	x := api.Index{Table: "gold.t", Name: "i", Columns: []string{"id", "text"}, MaxLag: time.Hour}
	declare := api.DatasetsRequest{Indexes: &api.IndexChanges{Put: []api.Index{x}}}
	noError(t, errorOf(c.submitter.ApplyDatasets(ctx, declare)))
	lookup := func(as *api.Client, body string) (api.LookupResult, error) {
		var r api.LookupRequest
		noError(t, json.Unmarshal([]byte("{"+body+"}"), &r))
		return as.Lookup(ctx, "gold", "t", r)
	}
	const id = "1152921504606846977"
	const byID = `"columns": ["id"], "keys": [[` + id + `], ["` + id + `"], [7], [null]]`
	testenv.Eventually(t, "the index", func() bool {
		found, err := lookup(c.operator, byID)
		return err == nil && found.Index != ""
	})
	for body, index := range map[string]string{
		byID: "i", byID + `, "max_lag_ns": 0`: "", byID + `, "min_version": 3`: "i",
		`"columns": ["text", "id"], "keys": [["b", ` + id + `], ["c", ` + id + `]]`: "i",
		`"columns": ["text"], "keys": [["b"]]`:                                      "",
	} {
		found, err := lookup(c.operator, body)
		wantJSON(t, []any{found.Index, found.Version, found.Rows.Rows}, err, `["`+index+`",3,[[`+id+`,"b"]]]`)
	}
	for _, body := range []string{
		`"columns": [], "keys": []`, `"columns": ["missing"], "keys": [[1]]`, `"columns": ["id"], "keys": [[1.5]]`,
		`"columns": ["id"], "keys": [[1, 2]]`, `"columns": ["text"], "keys": [[1]]`,
	} {
		wantCode(t, body, errorOf(lookup(c.operator, body)), api.InvalidRequest)
	}
	wantCode(t, "a future version", errorOf(lookup(c.operator, byID+`, "min_version": 4`)), api.Conflict)
	flat := unreadable(json.Unmarshal([]byte(`{"keys": [7]}`), new(api.LookupRequest)))
	if !strings.Contains(flat.Error(), "has a JSON number where it needs an array") {
		t.Errorf("a key that is no array: %v", flat)
	}
	wantCode(t, "a viewer", errorOf(lookup(c.viewer, byID)), api.Forbidden)
	c.grant("gold", "submitter", catalog.Select)
	noError(t, errorOf(lookup(c.submitter, byID)))
	wantCode(t, "without select", errorOf(lookup(c.operator, byID)), api.Forbidden)
	wantCode(t, "without modify", errorOf(c.submitter.ApplyDatasets(ctx, declare)), api.Forbidden)

	table := catalog.OnTable("gold", "t")
	column := table
	column.Column = "id"
	operator := catalog.Person{Name: "operator", ID: c.keeper.IDs()["operator"]}.Grantee()
	for _, on := range []catalog.Object{catalog.OnTable("gold", "other"), column, table} {
		grant := catalog.Change{On: on, Rights: []catalog.Right{catalog.Select}, Grantees: []string{operator}}
		noError(t, c.catalog().Grant(ctx, catalog.Person{Admin: true}, grant))
		for _, body := range []string{byID, byID + `, "max_lag_ns": 0`} {
			if _, err := lookup(c.operator, body); on == table {
				noError(t, err)
			} else {
				wantCode(t, "with a grant on "+on.String(), err, api.Forbidden)
			}
		}
	}
	stored := c.storedAudit()
	if !strings.Contains(stored, "submitter read TABLE gold.t map[] 200") || strings.Contains(stored, id) ||
		!strings.Contains(stored, "operator read TABLE gold.t map[] 403") || strings.Contains(stored, "lookup map[rows") {
		t.Errorf("the lake's audit log has\n%s", stored)
	}
}
