package driver

import (
	"context"
	"fmt"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// Settle waits for the transactions that have added rows which the next poll has to read.
//
// A locking read waits for them. It must not keep its locks, or writers would wait for as long as the poll's rows take to
// flow through the job. Under READ COMMITTED, the server unlocks each row that fails the condition, and all rows do.
func (s logServer) Settle(ctx context.Context, c changes.Session) (string, error) {
	own, table, column := c.(*session), s.r.Relations[0].SQL, s.Quote(s.r.Growing)
	newest, err := own.one(ctx, "SELECT max("+column+") FROM "+table)
	if newest == "" || err != nil {
		return "", err
	}
	sql := fmt.Sprintf("SELECT 1 FROM %s WHERE rand() < 0 AND %s <= '%s'", table, column, mysql.Escape(newest))
	if after := s.r.At.After; after != nil {
		sql += fmt.Sprintf(" AND %s >= '%s'", column, mysql.Escape(*after))
	}
	return "", own.do(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED", sql+" LOCK IN SHARE MODE")
}
