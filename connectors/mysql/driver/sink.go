package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/go-mysql-org/go-mysql/mysql"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/upsert"
	"github.com/weirstream/weir/deltalake/column"
)

// Sink is the spi.SinkDriver of kind "mysql". The zero value is ready to use.
type Sink = upsert.Sink[target]

// A target is the upsert.Database.
type target struct{}

// Kind implements upsert.Database.
func (target) Kind() string { return "mysql" }

// Dialect returns what MySQL writes its own way.
func (target) Dialect(name string, settings map[string]string, log *slog.Logger) (upsert.Dialect, error) {
	cfg, err := connection(name, settings)
	if err != nil {
		return upsert.Dialect{}, err
	}
	cfg.Connection, cfg.Once = name, true // its log is not read
	cfg.logTo(log)
	s := &server{cfg: cfg, strict: true}
	return upsert.Dialect{
		Server: s,
		Literal: func(text string, t *column.Type) string {
			switch t.Kind {
			case column.KindBinary:
				return fmt.Sprintf("X'%x'", text)
			case column.KindTimestamp, column.KindTimestampNTZ:
				text = strings.TrimSuffix(strings.Replace(text, "T", " ", 1), "Z")
			}
			return "'" + mysql.Escape(text) + "'"
		},
		Unfit:    unfit,
		Conflict: onDuplicate,
		CheckKey: s.checkKey,
	}, nil
}

// checkKey refuses a table in which an upsert would always insert. That is so if it has no unique key, apart from those
// with an AUTO_INCREMENT column that the rows leave to the server.
func (s *server) checkKey(ctx context.Context, c changes.Session, table string, written []string) error {
	own, name := c.(*session), s.nameOf(table)
	columns, err := own.columns(ctx, name)
	if err != nil {
		return err
	}
	parts, err := own.all(ctx, "SELECT index_name, column_name FROM information_schema.statistics"+name.where()+" AND non_unique = 0")
	if err != nil {
		return err
	}
	keys := map[string]bool{}
	for _, part := range parts {
		keys[part[0]] = true
	}
	for _, col := range columns {
		for _, part := range parts {
			if part[1] == col.name && strings.Contains(col.extra, "AUTO_INCREMENT") && !column.ContainsFold(written, col.name) {
				delete(keys, part[0])
			}
		}
	}
	if len(keys) > 0 {
		return nil
	}
	views, err := own.all(ctx, "SELECT 1 FROM information_schema.views"+name.where())
	if len(views) > 0 || err != nil { // the keys of a view are those of its table
		return err
	}
	return changes.Stop("table %s has no unique key on the rows' columns, so an upsert would insert duplicates: create one on the columns of key, or remove key", table)
}

// onDuplicate returns the end of an upsert. ON DUPLICATE KEY UPDATE reacts to every unique key, so the first assignment
// checks that the row it found has the same key. SQL has no expression that raises an error, but in strict mode a failed
// cast does, and its message quotes the text. The text depends on the row so that the server cannot evaluate it early.
func onDuplicate(key, others []string) string {
	var same []string
	for _, name := range key {
		same = append(same, name+" = VALUES("+name+")")
	}
	const text = "another row has the same value in a different unique key"
	set := []string{fmt.Sprintf("%[1]s = IF(%[2]s OR CAST(CONCAT('%[3]s', COALESCE(LEFT(HEX(%[1]s), 0), '')) AS SIGNED), %[1]s, %[1]s)", key[0], strings.Join(same, " AND "), text)}
	for _, name := range others {
		set = append(set, name+" = VALUES("+name+")")
	}
	return " ON DUPLICATE KEY UPDATE " + strings.Join(set, ", ")
}

// unfit tells whether a value is at fault: those of SQLSTATE 22 and 23, and some that MySQL has no class for.
func unfit(err error) bool {
	e, ok := errors.AsType[*mysql.MyError](err)
	return ok && (strings.HasPrefix(e.State, "22") || strings.HasPrefix(e.State, "23") ||
		slices.Contains([]uint16{mysql.WARN_DATA_TRUNCATED, mysql.ER_TRUNCATED_WRONG_VALUE_FOR_FIELD, checkViolated}, e.Code))
}

// checkViolated is the number of an error that the library does not name.
const checkViolated = 3819
