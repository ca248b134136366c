package upsert

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/dataflow"
)

func TestFieldsMatchColumns(t *testing.T) {
	for _, tt := range []struct{ extra, row, want string }{
		{"refuse", `{"orderId":1,"a_b":null}`, "map[a_b:null order_id:1]"},
		{"refuse", `{"orderId":1,"x":2}`, "no column for the field x"},
		{"ignore", `{"orderId":1,"x":2}`, "map[order_id:1]"},
		{"ignore", `{"x":2}`, "no field of the row matches"},
		{"ignore", `{"AB":2}`, "matches the columns ab and a_b"},
		{"ignore", `{"orderId":1,"order_id":2}`, "both match"},
	} {
		o, err := readOptions("sink", dataflow.Connector{Options: map[string]string{"table": "t", "match_columns": "true", "extra_fields": tt.extra}})
		if err != nil {
			t.Fatal(err)
		}
		values, err := newMatcher(o, []changes.Column{{Name: "order_id"}, {Name: "ab"}, {Name: "a_b"}}).byColumn([]byte(tt.row))
		if got := fmt.Sprintf("%s %v", values, err); !strings.Contains(got, tt.want) {
			t.Errorf("%s: got %s, want %s", tt.row, got, tt.want)
		}
	}
}
