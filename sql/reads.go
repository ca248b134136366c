package sql

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// How often a statement runs before a conflict with other writers is reported.
const (
	statementTries = 6
	changeTries    = 21 // of UPDATE, DELETE and MERGE, as in deltalake
)

// reads are the parts of tables that the running statement has read, apart from older versions that it asked for.
type reads map[*deltalake.Table]*deltalake.ReadSet

// note adds the rows that satisfy a filter; nil stands for all.
func (r reads) note(t *deltalake.Table, snap *deltalake.Snapshot, filter *deltalake.Expr) {
	if before := r[t]; before != nil {
		before.Filter = deltalake.Or(before.Filter, filter)
		return
	}
	r[t] = &deltalake.ReadSet{Snapshot: snap, Filter: filter}
}

// writing returns the options of a write to t. It commits against what the statement has read of t.
func (s *Session) writing(t *deltalake.Table) deltalake.WriteOptions {
	return deltalake.WriteOptions{TimeZone: time.UTC, Read: s.lake.reads[t]}
}

// retry runs a statement that ends with one commit. After a conflict nothing is committed, and the whole statement
// runs again on the new version, its query included.
func (s *Session) retry(tries int, run func() error) error {
	for try := 1; ; try++ {
		err := run()
		if !errors.As(err, new(*deltalake.ConflictError)) {
			return err
		}
		if try == tries {
			return fmt.Errorf("the statement conflicted with other writers %d times and changed nothing: run it when they are idle, or limit it to partitions that they do not write: %w", try, err)
		}
		s.read, s.scans = 0, nil
		s.printer.begin() // its views were printed for the old versions
		s.lake.begin()
	}
}
