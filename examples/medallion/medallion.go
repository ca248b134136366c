// Package medallion holds the rows of three jobs that read each other's tables; the jobs are in the
// folders beside it. Each row of bronze is in silver or in quarantine, and gold counts those of silver.
package medallion

import (
	"time"

	"github.com/weirstream/weir/stream"
)

// A Raw is a row of bronze/orders: a line as it came.
type Raw struct {
	File string
	Line int64
	Text string
}

// An Order is a row of silver/orders.
type Order struct {
	ID     string
	Shop   string
	Amount stream.Decimal `weir:"amount,decimal(8,2)"`
	At     time.Time
}

// A Total is a row of gold/shops.
type Total struct {
	Shop   string
	Orders int64
	Amount stream.Decimal `weir:"amount,decimal(18,2)"`
}
