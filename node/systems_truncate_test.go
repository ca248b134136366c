package node

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/connectors/scan"
)

func TestTruncateConcernsOnlyItsSource(t *testing.T) {
	for operator, want := range map[string]bool{"orders": true, "orders rows": true, "orders2": false, "orders_eu": false} {
		if got := failedAtTruncate(fmt.Sprintf("operator %q: %s", operator, scan.Truncated), "orders"); got != want {
			t.Errorf("a failure of %q counts for orders: got %v, want %v", operator, got, want)
		}
	}
}
