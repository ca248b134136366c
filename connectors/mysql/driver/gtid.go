package driver

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"
)

// noTransactions is the empty set of GTIDs in a position, where an empty string means that there is no position yet.
const noTransactions = "none"

func parseGTIDs(flavor, text string) (mysql.GTIDSet, error) {
	if text == noTransactions {
		text = ""
	}
	return mysql.ParseGTIDSet(flavor, text)
}

// gtids returns the set that a query selects.
func (s *session) gtids(ctx context.Context, sql string) (string, error) {
	set, err := s.one(ctx, sql)
	return cmp.Or(strings.ReplaceAll(set, "\n", ""), noTransactions), err
}

// executed returns the transactions that the server has committed.
func (s *session) executed(ctx context.Context) (string, error) {
	if s.flavor == mysql.MariaDBFlavor {
		return s.gtids(ctx, "SELECT @@global.gtid_binlog_pos")
	}
	return s.gtids(ctx, "SELECT @@global.gtid_executed")
}

// awaits gives MySQL some seconds to finish committing a set of transactions, and tells whether it has.
func (s *session) awaits(ctx context.Context, set string) (bool, error) {
	late, err := s.one(ctx, fmt.Sprintf("SELECT WAIT_FOR_EXECUTED_GTID_SET('%s', 10)", mysql.Escape(set)))
	return late == "0", err
}

// Has tells whether a moment has the transaction that is being read.
func (s *server) Has(seen string) (bool, error) {
	set, err := parseGTIDs(s.flavor, seen)
	return err == nil && set.Contain(s.tx), err
}

// mayHave is Has for callers that are on the safe side if they assume so.
func (s *server) mayHave(seen string) bool {
	has, err := s.Has(seen)
	return has || err != nil
}

// Reached compares places in the log.
func (s *server) Reached(at, until string) bool {
	a, err := parseGTIDs(s.flavor, at)
	b, wrong := parseGTIDs(s.flavor, until)
	return err == nil && wrong == nil && a.Contain(b)
}
