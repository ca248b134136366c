package web

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/testenv"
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
	writeTable(t, filepath.Join(c.lake, "open", "notes"), "for the staff")
	noError(t, errorOf(c.operator.RunSQL(ctx, api.SQLRequest{Statement: "select text from hr.pay"})))

	got, err := ada.RunSQL(ctx, api.SQLRequest{Statement: "select text from gold.sales"})
	wantJSON(t, got.Rows.Rows, err, `[["tea"]]`)
	rows, err := ada.TableRows(ctx, "gold", "sales", api.TableRowsRequest{})
	wantJSON(t, len(rows.Rows.Rows), err, `1`)
	wantCode(t, "rows without a grant", errorOf(ada.TableRows(ctx, "hr", "pay", api.TableRowsRequest{})), api.Forbidden)
	wantCode(t, "an open table", errorOf(ada.TableRows(ctx, "open", "notes", api.TableRowsRequest{})), api.Forbidden)
	for _, text := range []string{
		"select * from hr.pay", "select * from open.notes", "from '" + c.lake + "/open/notes/*.parquet'",
		"delete from gold.sales", "create temp table t (a int)",
	} {
		wantCode(t, text, errorOf(ada.RunSQL(ctx, api.SQLRequest{Statement: text})), api.Forbidden)
	}
	history, err := ada.RunSQL(ctx, api.SQLRequest{Statement: "show statements"})
	noError(t, err)
	if text := fmt.Sprintf("%s", history.Rows.Rows); !strings.Contains(text, "ada@") || strings.Contains(text, "operator@") {
		t.Errorf("the analyst's history of statements is %s", text)
	}
}
