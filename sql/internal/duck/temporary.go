package duck

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// TemporaryName returns a name if a temporary table or view of the session has it. In a query, that hides
// the lake's table of the same name.
func (db *DB) TemporaryName(ctx context.Context, name syntax.Name) (string, error) {
	if len(name) > 1 {
		return "", nil
	}
	if hidden, err := db.HasTemporary(ctx, name[0].Name); !hidden || err != nil {
		return "", err
	}
	return name[0].Name, nil
}

// CreateTemporary makes a temporary table, and returns its quoted name.
func (db *DB) CreateTemporary(ctx context.Context, definition string) (string, error) {
	name := sqltext.Ident(fmt.Sprint("weir: table ", len(db.temporaries)))
	db.temporaries = append(db.temporaries, name)
	return name, db.Exec(ctx, Query{Text: "CREATE OR REPLACE TEMP TABLE " + name + " " + definition})
}

// FillTemporary makes a temporary table of the rows that read adds.
func (db *DB) FillTemporary(
	ctx context.Context, fields []column.Field, read func(add func(...driver.Value) error) error,
) (string, error) {
	columns := make([]string, len(fields))
	for i, f := range fields {
		columns[i] = sqltext.Ident(f.Name) + " " + ducksql.TypeName(f.Type)
	}
	name, err := db.CreateTemporary(ctx, "("+strings.Join(columns, ", ")+")")
	if err != nil {
		return "", err
	}
	return name, db.Conn.Raw(func(conn any) error {
		appender, err := duckdb.NewAppender(conn.(driver.Conn), "temp", "main", strings.Trim(name, `"`))
		if err != nil {
			return err
		}
		return errors.Join(read(appender.AppendRow), appender.Close())
	})
}

// DropTemporaries drops the tables of CreateTemporary and FillTemporary. Each statement begins with that.
func (db *DB) DropTemporaries(ctx context.Context) error {
	for _, name := range db.temporaries {
		if err := db.Exec(ctx, Query{Text: "DROP TABLE IF EXISTS " + name}); err != nil {
			return err
		}
	}
	db.temporaries = nil
	return nil
}
