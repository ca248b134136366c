package driver

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// Freeze begins a transaction that sees one moment, without a position in the log. See logServer for that.
func (s *server) Freeze(ctx context.Context, c changes.Session, _ bool) (seen, end string, err error) {
	return "", "", c.(*session).startSnapshot(ctx)
}

func (s *session) startSnapshot(ctx context.Context) error {
	return s.do(ctx, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", "START TRANSACTION WITH CONSISTENT SNAPSHOT")
}

// quietTries is how often a snapshot looks for a moment without commits before it takes a lock.
const quietTries = 50

// ownerIDs matches the thread ids in gtid_owned.
var ownerIDs = regexp.MustCompile(`#\d+`)

// locate starts a snapshot on c and finds its position. The snapshot includes all transactions of seen and none beyond
// end. The two are equal as far as the tables in exact are concerned.
//
// MariaDB reports the position. MySQL does not, so the GTIDs are read before and after the start. If nothing committed in
// between, the position is exact. A mirror does not need that, because applying a change twice leaves the same row.
func (s *server) locate(ctx context.Context, c *session, exact []string) (seen, end string, err error) {
	if c.flavor == mysql.MariaDBFlavor {
		seen, err = c.mariaDBSnapshot(ctx)
		return seen, seen, err
	}
	for range quietTries {
		seen, err = c.executed(ctx)
		if err == nil {
			err = c.startSnapshot(ctx)
		}
		if err != nil {
			return "", "", err
		}
		// A transaction is visible slightly before its GTID moves from gtid_owned to gtid_executed.
		committing, err := c.gtids(ctx, "SELECT @@global.gtid_owned")
		if err != nil {
			return "", "", err
		}
		if committing != noTransactions && len(exact) == 0 {
			done, err := c.awaits(ctx, ownerIDs.ReplaceAllString(committing, ""))
			if err != nil || !done {
				return "", "", errors.Join(fmt.Errorf("the snapshot waits for the transactions %s", committing), err)
			}
		}
		end, err = c.executed(ctx)
		if err != nil || len(exact) == 0 || committing == noTransactions && seen == end {
			return seen, end, err
		}
	}
	seen, err = s.lockedSnapshot(ctx, c, exact)
	return seen, seen, err
}

func (s *session) mariaDBSnapshot(ctx context.Context) (string, error) {
	if err := s.startSnapshot(ctx); err != nil {
		return "", err
	}
	rows, err := s.all(ctx, "SHOW STATUS LIKE 'binlog_snapshot_%'")
	if err != nil {
		return "", err
	}
	status := map[string]string{}
	for _, row := range rows {
		status[strings.ToLower(row[0])] = mysql.Escape(row[1])
	}
	const unknown = "unknown"
	set, err := s.gtids(ctx, fmt.Sprintf("SELECT coalesce(BINLOG_GTID_POS('%s', '%s'), '%s')", status["binlog_snapshot_file"], status["binlog_snapshot_position"], unknown))
	if set == unknown {
		return "", errors.New("the server cannot tell the snapshot's position in the binary log")
	}
	return set, err
}

// lockedSnapshot starts a snapshot on c while writers of some tables wait. A lock that is not granted within a second is
// given up, because writers queue behind the request. The caller tries again later.
func (s *server) lockedSnapshot(ctx context.Context, c *session, tables []string) (string, error) {
	locker, err := s.connect(ctx)
	if err != nil {
		return "", err
	}
	defer locker.Close() // which releases the locks
	err = locker.do(ctx, "SET lock_wait_timeout = 1", "LOCK TABLES "+strings.Join(tables, " READ, ")+" READ")
	if isCode(err, mysql.ER_DBACCESS_DENIED_ERROR, mysql.ER_TABLEACCESS_DENIED_ERROR) {
		err = locker.lockServer(ctx)
	}
	if err == nil {
		err = c.startSnapshot(ctx)
	}
	if err != nil {
		return "", fmt.Errorf("locking %s for the start of the snapshot: %w", strings.Join(tables, ", "), err)
	}
	return c.executed(ctx)
}

// lockServer takes the global read lock, for users who may not lock tables. That lock waits for running queries, so it is
// not requested while a slow one is visible.
func (s *session) lockServer(ctx context.Context) error {
	connections, err := s.all(ctx, "SHOW PROCESSLIST") // its table in information_schema fails on queries that have emoji
	if err != nil {
		return err
	}
	for _, row := range connections {
		id, command, seconds, query := row[0], row[4], row[5], row[7]
		if (command == "Query" || command == "Execute") && seconds != "0" && query != "" && query != "SHOW PROCESSLIST" {
			return fmt.Errorf("the global read lock would wait for the query of connection %s: grant LOCK TABLES to avoid it", id)
		}
	}
	err = s.do(ctx, "FLUSH TABLES WITH READ LOCK")
	if isCode(err, mysql.ER_SPECIFIC_ACCESS_DENIED_ERROR) {
		return changes.Stop("the user needs the LOCK TABLES privilege: %w", err)
	}
	return err
}
