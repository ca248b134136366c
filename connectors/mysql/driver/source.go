// Package driver reads tables of MySQL and MariaDB: by a column that grows, or by copying them and then following
// the binary log.
//
// The job's checkpoint has the place in the log, as the set of transactions (GTIDs) that were read: the server keeps
// none, and gives an older place again until it deletes the log's files.
//
// Concurrency: a reader has a goroutine that reads; Poll and Snapshot are the subtask's. Durability: places are in
// checkpoints (docs/internals/format/databases.md).
//
// # Unlogged changes
//
// Weir follows the DDL in the binary log, including wider types and new ENUM members. But these operations may change
// rows without logging them:
//
//   - A foreign key cascades or sets null. Weir assumes so whenever a parent row is deleted or its referenced columns
//     change, including through tables that are not captured.
//   - A partition is dropped, truncated or exchanged, or a list partition is reorganized.
//   - MODIFY, CHANGE or CONVERT TO may rewrite values, for example by rounding them.
//   - An ALTER TABLE has syntax that Weir's parser lacks, such as INVISIBLE, spatial types or MariaDB's uuid.
//   - In a mirror only: a column is renamed, is added with a default that is not a simple constant, or reuses a dropped
//     name, or the key changes.
//
// Weir cannot detect the following cases. The copy then differs from the database without any error. Each case is
// followed by its remedy:
//
//   - A session sets sql_log_bin = 0, or a replica does not log what it applies: Take a new snapshot.
//   - A restored server has reused lost GTIDs, and the job's last transaction is purged, or it has read none since its
//     snapshot or upgrade: Take a new snapshot after a restore.
//   - A cascade passes through a table that the user may not read. The log has a warning: Grant SELECT on it.
//   - Statement-format DML runs a trigger, view or function that the user cannot see, that was dropped since, or that
//     reaches the database only through other routines: Use ROW in all sessions, or grant TRIGGER and EXECUTE.
//   - A table that is not InnoDB changes during its snapshot, so change records may repeat rows: Use InnoDB.
//   - A flow that is not a mirror lags, and a cascading foreign key is dropped before the flow reads its last cascade:
//     Take a new snapshot.
package driver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/mysql/mysqlspec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

const who = "mysql source"

// Source is the spi.SourceDriver of kind "mysql". The zero value is ready to use.
type Source struct {
	mysqlspec.Bounder
	Clock clock.Clock // nil: the wall clock
}

func read(env spi.Env) (*config, error) {
	o, set, err := changes.ReadOptions(who, env.Connector, mysqlspec.SourceOptions)
	if err != nil {
		return nil, err
	}
	if o.Query != "" && o.Growing != "" {
		return nil, fmt.Errorf("%s: rows of a query cannot wait for transactions that are open: name the table whose column %s grows", who, o.Growing)
	}
	o.Connection, env.Settings, err = set.In(env).Database(target{}.Kind())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	cfg, err := connection(o.Connection, env.Settings)
	if err != nil {
		return nil, err
	}
	cfg.Options, cfg.unlogged = o, set.Text("unlogged_changes")
	return cfg, nil
}

// Check refuses unknown options, wrong types and connections that are not set up.
func (Source) Check(c dataflow.Connector, settings map[string]string) error {
	_, err := read(spi.Env{Connector: c, Settings: settings})
	return err
}

// A reader reads for one subtask.
type reader struct {
	*changes.Reader
	cfg    *config
	server *server

	position mysql.GTIDSet       // the transactions that were read
	file     string              // of the log, which is being read
	tx       transaction         // the one that was begun last
	prepared map[string]buffer   // XA transactions that wait for their outcome, by id
	memory   *jobmem.Reservation // of the events in tx and prepared

	verified bool   // the server's history has the position, and no connection has broken since
	serverID uint32 // of the server that was checked

	charsets charsets
	keys     foreignKeys
	schemas  map[string]*schema // by table
	shapes   map[shapeKey]*shape

	copying []*definition // the tables of the snapshot that is under way
	rested  time.Duration // the earliest time of a snapshot for a cascade

	warned map[string]time.Duration // when a possible cascade was last logged, by table
}

// Open looks whether what is to be read is there, and begins to read it.
func (s Source) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (spi.Reader, error) {
	r, err := s.reader(ctx, env, restored, gen)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	if !r.Owned() {
		return r, nil
	}
	return r, r.Begin(r.withHistory(r.snapshot), r.withHistory(r.follow))
}

func (s Source) reader(ctx context.Context, env spi.Env, restored []dataflow.SplitState, gen spi.SourceRunner) (*reader, error) {
	cfg, err := read(env)
	if err != nil {
		return nil, err
	}
	r := &reader{cfg: cfg, server: &server{cfg: cfg}, prepared: map[string]buffer{}, schemas: map[string]*schema{}, shapes: map[shapeKey]*shape{}}
	r.warned, r.memory = map[string]time.Duration{}, jobmem.FromContext(ctx).Pinned(heldEvents)
	if r.Reader, err = changes.NewReader(who, logServer{r.server, r}, cfg.Options, env, restored, gen, cmp.Or(s.Clock, clock.Wall())); err != nil || !r.Owned() {
		return r, err
	}
	cfg.logTo(env.Log)
	if err := r.restoreSchemas(); err != nil {
		return nil, err
	}
	c, err := r.server.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if cfg.Logged() {
		if err := r.checkLog(ctx, c); err != nil {
			return nil, err
		}
	}
	return r, r.Look(ctx, c)
}

// session returns the connection for what the log does not tell.
func (r *reader) session(ctx context.Context) (*session, error) {
	c, err := r.Aside(ctx)
	if err != nil {
		return nil, err
	}
	return c.(*session), nil
}

// Probe implements spi.Prober.
func (s Source) Probe(ctx context.Context, env spi.Env) error {
	env.Index, env.Parallelism = 0, 1
	if _, err := s.reader(ctx, env, nil, nil); err != nil {
		return fmt.Errorf("%s: %w", who, err)
	}
	return nil
}

// checkLog refuses a server that does not log the rows of the captured tables.
func (r *reader) checkLog(ctx context.Context, c *session) error {
	if err := loggable(ctx, c); err != nil {
		return err
	}
	lower, err := c.one(ctx, "SELECT @@lower_case_table_names")
	if err != nil {
		return err
	}
	r.server.caseless = lower != "0"
	status, err := c.all(ctx, "SHOW BINARY LOG STATUS")
	if isCode(err, mysql.ER_PARSE_ERROR) {
		status, err = c.all(ctx, "SHOW MASTER STATUS")
	}
	if isCode(err, mysql.ER_SPECIFIC_ACCESS_DENIED_ERROR) {
		r.Env.Log.Warn(who + ": binlog_do_db and binlog_ignore_db cannot be checked without the REPLICATION CLIENT privilege")
		return nil
	}
	if err != nil || len(status) == 0 {
		return err
	}
	only, except := status[0][2], status[0][3]
	for _, table := range r.cfg.Tables {
		listed := func(list string) bool {
			return slices.Contains(strings.Split(list, ","), r.server.fold(r.server.nameOf(table)).database)
		}
		if only != "" && !listed(only) || only == "" && listed(except) {
			return changes.Stop("the server does not log the changes of table %s: change binlog_do_db or binlog_ignore_db in my.cnf and restart it", table)
		}
	}
	return nil
}

// loggable refuses a server whose log does not tell of rows.
func loggable(ctx context.Context, c *session) error {
	for _, v := range []struct{ name, want string }{{"log_bin", "1"}, {"binlog_format", "ROW"}, {"binlog_row_metadata", "FULL"}, {"binlog_row_image", "FULL"}, {"gtid_mode", "ON"}} {
		if v.name == "gtid_mode" && c.flavor == mysql.MariaDBFlavor {
			continue // it always has them
		}
		if have, err := c.one(ctx, "SELECT @@global."+v.name); err != nil {
			return err
		} else if have != v.want {
			return changes.Stop("the server's log does not tell of rows: set %s = %s in my.cnf (it is %s) and restart it, or read by a column that grows", v.name, map[bool]string{true: "NAME", false: v.want}[v.name == "log_bin"], have)
		}
	}
	return nil
}

// LogEnd returns a function that reports whether a position is past all that the database has committed by now.
func (Source) LogEnd(ctx context.Context, env spi.Env) (func([]dataflow.SplitState) bool, error) {
	cfg, err := read(env)
	if err != nil {
		return nil, err
	}
	s := &server{cfg: cfg}
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s.flavor = c.flavor
	end, err := c.executed(ctx)
	return changes.Passed(logServer{server: s}, end), err
}
