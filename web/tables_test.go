package web

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
)

// A console is a cluster of one process with a client for each role. Every response is checked against its schema.
type console struct {
	*node.Cluster
	t                                  *testing.T
	lake                               string
	keeper                             *token.Keeper
	handler                            http.Handler
	viewer, operator, submitter, admin *api.Client
}

func newConsole(t *testing.T, o node.Options, change ...func(*Options)) *console {
	t.Helper()
	o.Dir = t.TempDir()
	o.Lake = filepath.Join(o.Dir, "lake")
	c := &console{t: t, lake: o.Lake}
	c.Cluster, c.keeper, _ = guarded(t, o)
	keys, err := cluster.LoadKeys(cluster.KeyFiles{Secret: filepath.Join(o.Dir, "secret")})
	noError(t, err)
	options := Options{Keys: keys, Audit: &Audit{log: slog.Default(), to: io.Discard}}
	for _, f := range change {
		f(&options)
	}
	c.handler = New(c.Cluster, options)
	operations := new(server).operations()
	anyone := Client(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := httptest.NewRecorder()
		c.handler.ServeHTTP(got, r)
		if i := slices.IndexFunc(operations, func(op operation) bool { return op.route == r.Pattern }); i >= 0 {
			checkResponse(t, &operations[i], got)
		}
		w.WriteHeader(got.Code)
		_, _ = got.Body.WriteTo(w) // it is in memory
	}))
	as := func(role token.Role) *api.Client { return anyone.WithToken(c.token(string(role), role)) }
	c.viewer, c.operator, c.submitter, c.admin = as(token.Viewer), as(token.Operator), as(token.Submitter), as(token.Admin)
	return c
}

func (c *console) token(name string, role token.Role) string {
	secret, err := c.keeper.Create(name, role, 0)
	noError(c.t, err)
	return secret
}

func (c *console) catalog() *catalog.Catalog {
	names, err := catalog.Open(c.t.Context(), c.lake, clock.Wall())
	noError(c.t, err)
	return names
}

// grant closes a database to all but one person.
func (c *console) grant(database, to string, rights ...catalog.Right) {
	to = catalog.Person{Name: to, ID: c.keeper.IDs()[to]}.Grantee()
	noError(c.t, c.catalog().ChangeRights(c.t.Context(), catalog.Person{Admin: true}, database, func(g *catalog.Grants) { g.Grant([]string{to}, rights) }))
}

// wantAudited checks the newest entry of the audit log.
func (c *console) wantAudited(want string) {
	c.t.Helper()
	log, err := c.admin.AuditLog(c.t.Context())
	noError(c.t, err)
	e := log.Changes[len(log.Changes)-1]
	if got := fmt.Sprint(e.Who, " ", e.What, " ", e.With); got != want {
		c.t.Errorf("the audit log ends with %s, want %s", got, want)
	}
}

// wantJSON compares the result of a call with a text.
func wantJSON(t *testing.T, got any, err error, want string) {
	t.Helper()
	noError(t, err)
	var text strings.Builder
	enc := json.NewEncoder(&text)
	enc.SetEscapeHTML(false)
	noError(t, enc.Encode(got))
	if strings.TrimSpace(text.String()) != want {
		t.Errorf("got  %.2000swant %s", &text, want)
	}
}

// writeTable creates a table, and commits each text as one row.
func writeTable(t *testing.T, folder string, texts ...string) {
	t.Helper()
	type row struct {
		ID   int64  `json:"id"`
		Text string `json:"text"`
	}
	store, err := cloud.Open(t.Context(), folder)
	noError(t, err)
	schema, err := deltalake.ParseColumns("id long not null, text string")
	noError(t, err)
	table, err := deltalake.Create(t.Context(), store, deltalake.CreateOptions{Schema: schema, PartitionColumns: []string{"id"},
		Properties: map[string]string{"delta.appendOnly": "true", "note": "private"}})
	noError(t, err)
	for i, text := range texts {
		batch, err := deltalake.BatchOf(schema, []row{{1<<60 + int64(i), text}})
		noError(t, errorOf(table.Append(t.Context(), func(yield func(*deltalake.Batch, error) bool) { yield(batch, err) }, deltalake.WriteOptions{})))
	}
}

func TestTables(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	const odd = `<b>a.b 50% ?#&"ü`
	writeTable(t, filepath.Join(c.lake, "silver", odd), "a", "b", "c")
	writeTable(t, filepath.Join(c.lake, "silver", "z"))

	names, err := c.viewer.Tables(ctx, "SILVER", api.PageParams{Limit: 1})
	if noError(t, err); !slices.Equal(names.Names, []string{odd}) {
		t.Fatalf("the first page is %v", names)
	}
	names, err = c.viewer.Tables(ctx, "silver", api.PageParams{Limit: 1, After: names.Next})
	wantJSON(t, names, err, `{"names":["z"]}`)

	table, err := c.viewer.Table(ctx, "silver", odd, api.TableParams{})
	wantJSON(t, []any{table.Name == odd, table.Columns, table.PartitionBy, table.Version, table.Files, table.Rows, table.Properties}, err,
		`[true,[{"name":"id","type":"long","not_null":true},{"name":"text","type":"string"}],["id"],3,3,3,{"delta.appendOnly":"true","note":"`+hidden+`"}]`)
	table, err = c.operator.Table(ctx, "silver", odd, api.TableParams{Version: new(int64)})
	wantJSON(t, []any{table.Version, table.Files, table.Properties["note"]}, err, `[0,0,"private"]`)

	var versions []int64
	for p := (api.TableHistoryParams{Limit: 3}); ; {
		h, err := c.viewer.TableHistory(ctx, "silver", odd, p)
		noError(t, err)
		for _, commit := range h.Commits {
			if versions = append(versions, commit.Version); strings.Contains(fmt.Sprint(commit), "private") {
				t.Errorf("a viewer sees %v", commit)
			}
		}
		if p.Before = h.Next; h.Next == 0 {
			break
		}
	}
	wantJSON(t, versions, nil, `[3,2,1,0]`)

	rows, err := c.operator.TableRows(ctx, "silver", odd, api.TableRowsRequest{Offset: 1, Limit: 1})
	wantJSON(t, []any{rows.Rows.Rows, rows.More, rows.Version}, err, `[[[1152921504606846977,"b"]],true,3]`)
	rows, err = c.operator.TableRows(ctx, "silver", odd, api.TableRowsRequest{Version: new(int64(1)), Limit: 1})
	wantJSON(t, []any{rows.Rows.Rows, rows.More, rows.Version}, err, `[[[1152921504606846976,"a"]],false,1]`)
	c.wantAudited("operator POST /databases/silver/tables/" + odd + "/rows map[rows:1 version:1]")

	wantCode(t, "a viewer", errorOf(c.viewer.TableRows(ctx, "silver", odd, api.TableRowsRequest{})), api.Forbidden)
	wantCode(t, "a future version", errorOf(c.operator.TableRows(ctx, "silver", odd, api.TableRowsRequest{Version: new(int64(9))})), api.NotFound)
	wantCode(t, "too many rows", errorOf(c.operator.TableRows(ctx, "silver", odd, api.TableRowsRequest{Limit: maxRows + 1})), api.InvalidRequest)
}

// No name, entry or log leads to a table that the caller has no grant for, or that is outside the lake.
func TestTablesStayWithinGrants(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	outside := filepath.Join(filepath.Dir(c.lake), "outside")
	writeTable(t, outside, "outside")
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "secret")
	writeTable(t, filepath.Join(c.lake, "open", "clone"))
	c.grant("hr", "submitter", catalog.Select)
	noError(t, c.catalog().Create(ctx, catalog.Entry{Database: "open", Name: "alias", Location: c.catalog().Location("hr", "pay")}))
	noError(t, c.catalog().Create(ctx, catalog.Entry{Database: "open", Name: "far", Location: outside}))
	noError(t, c.catalog().Create(ctx, catalog.Entry{Database: "open", Name: "view", View: &catalog.View{SQL: "select 'private'"}}))
	noError(t, os.WriteFile(filepath.Join(c.lake, "open", "clone", "_delta_log", "00000000000000000001.json"),
		[]byte(`{"add":{"path":"../../hr/pay/a.parquet","partitionValues":{"id":"1"},"size":1,"modificationTime":1,"dataChange":true}}`+"\n"), 0o600))
	noError(t, os.WriteFile(filepath.Join(c.lake, "file"), nil, 0o600))

	names, err := c.operator.Databases(ctx, api.PageParams{})
	wantJSON(t, names, err, `{"names":["default","open"]}`)
	names, err = c.submitter.Databases(ctx, api.PageParams{})
	wantJSON(t, names, err, `{"names":["default","hr","open"]}`)
	rows, err := c.submitter.TableRows(ctx, "open", "alias", api.TableRowsRequest{})
	wantJSON(t, rows.Rows.Rows, err, `[[1152921504606846976,"secret"]]`)
	view, err := c.viewer.Table(ctx, "open", "view", api.TableParams{})
	wantJSON(t, view.View, err, `"`+hidden+`"`)

	wantCode(t, "the names", errorOf(c.operator.Tables(ctx, "hr", api.PageParams{})), api.Forbidden)
	for _, name := range []string{"clone", "view"} {
		wantCode(t, name, errorOf(c.operator.TableRows(ctx, "open", name, api.TableRowsRequest{})), api.Refused)
	}
	for name, want := range map[[2]string]api.Code{
		{"hr", "pay"}: api.Forbidden, {"HR", "pay"}: api.Forbidden, {"hr", "missing"}: api.Forbidden, {"open", "alias"}: api.Forbidden,
		{"open", "far"}: api.Refused, {"..", "outside"}: api.NotFound, {"open", "../hr/pay"}: api.NotFound, {"open/../hr", "pay"}: api.NotFound,
		{"default", "hr/pay"}: api.NotFound, {"default", "hr.pay"}: api.NotFound, {"default", outside}: api.NotFound, {"default", ".."}: api.NotFound,
		{"open", `..\hr\pay`}: api.NotFound, {"open", "%2E%2E%2Fhr%2Fpay"}: api.NotFound, {"_catalog", "open"}: api.NotFound, {"open", "a\x00"}: api.NotFound,
		{"open", "\xff"}: api.NotFound, {"open", strings.Repeat("x", 300)}: api.NotFound, {"default", "file"}: api.NotFound, {"file", "t"}: api.NotFound,
	} {
		what := fmt.Sprintf("%q", name)
		wantCode(t, what, errorOf(c.operator.Table(ctx, name[0], name[1], api.TableParams{})), want)
		wantCode(t, what, errorOf(c.operator.TableHistory(ctx, name[0], name[1], api.TableHistoryParams{})), want)
		wantCode(t, what, errorOf(c.operator.TableRows(ctx, name[0], name[1], api.TableRowsRequest{})), want)
	}
}

func TestGateAdmitsUpToItsLimit(t *testing.T) {
	var g gate
	noError(t, g.enter(1, "statements"))
	if err := g.enter(1, "statements"); !is(api.Unavailable)(err) {
		t.Errorf("the second one: %v", err)
	}
	g.leave()
	noError(t, g.enter(1, "statements"))
}

// connectTo returns a client that reaches a handler over the network.
func connectTo(t *testing.T, h http.Handler, token string) *api.Client {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.BaseContext = func(net.Listener) context.Context { return t.Context() }
	s.Start()
	t.Cleanup(s.Close)
	client, err := api.NewClient(api.Options{Addresses: []string{s.URL}, Token: token})
	noError(t, err)
	return client
}
