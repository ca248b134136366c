package web

import (
	"fmt"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

// TestRoles walks all routes with an analyst's token. This test is about the three that a viewer does not have.
func TestAnalyst(t *testing.T) {
	testenv.Part(t, "faults")
	onBothNodes(t, testAnalyst)
}

func testAnalyst(t *testing.T, c *console) {
	ctx := t.Context()
	ada := c.viewer.WithToken(c.token("ada", token.Analyst))
	writeTable(t, filepath.Join(c.lake, "hr", "pay"), "secret")
	writeTable(t, filepath.Join(c.lake, "gold", "sales"), "tea")
	c.grant("hr", "operator", catalog.Select)
	c.grant("gold", "ada", catalog.Select, catalog.Modify)
	noError(t, errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: "select text from hr.pay"})))

	got, err := ada.RunSQL(ctx, api.SQLRequest{Statement: "select text from gold.sales"})
	wantJSON(t, got.Rows.Rows, err, `[["tea"]]`)
	rows, err := ada.TableRows(ctx, "gold", "sales", api.TableRowsRequest{})
	wantJSON(t, len(rows.Rows.Rows), err, `1`)
	wantCode(t, "rows without a grant", errorOf(ada.TableRows(ctx, "hr", "pay", api.TableRowsRequest{})), api.Forbidden)
	for _, text := range []string{"select * from hr.pay", "delete from gold.sales", "create temp table t (a int)"} {
		wantCode(t, text, errorOf(ada.RunSQL(ctx, api.SQLRequest{Statement: text})), api.Forbidden)
	}
	history, err := ada.RunSQL(ctx, api.SQLRequest{Statement: "show statements"})
	noError(t, err)
	if text := fmt.Sprintf("%s", history.Rows.Rows); !strings.Contains(text, "ada@") || strings.Contains(text, "operator@") {
		t.Errorf("the analyst's history of statements is %s", text)
	}
}

func TestAnalystAmongOlderVersions(t *testing.T) {
	t.Parallel()
	_, keeper, h := guarded(t, node.Options{})
	said, err := keeper.Create("ada", token.Analyst, 0)
	noError(t, err)
	me, err := Client(h).WithToken(said).Me(t.Context(), api.MeParams{})
	wantJSON(t, me.Role, err, `"analyst"`)

	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/me", nil)
	r.Header.Set("User-Agent", "Go-http-client/1.1")
	r.SetBasicAuth("", said)
	if h.ServeHTTP(w, r); !strings.Contains(w.Body.String(), `"role":"viewer"`) {
		t.Errorf("the SQL server of a released version is told %s", w.Body)
	}
}
