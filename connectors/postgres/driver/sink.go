package driver

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/upsert"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/clock"
)

// Sink is the spi.SinkDriver of kind "postgres". The zero value is ready to use.
type Sink = upsert.Sink[target]

// A target is the upsert.Database.
type target struct{}

// Kind implements upsert.Database.
func (target) Kind() string { return "postgres" }

// Dialect returns what PostgreSQL writes its own way.
func (target) Dialect(name string, settings map[string]string, log *slog.Logger) (upsert.Dialect, error) {
	to, err := connection(name, settings)
	if err == nil {
		changes.LogIgnored(log, name, ignoredParameters(name, settings, to))
	}
	cfg := &config{Options: changes.Options{Connection: name, Once: true}, server: to, settings: settings} // whose log is not read
	return upsert.Dialect{
		Server: &server{cfg: cfg, clock: clock.Wall(), log: log},
		Literal: func(text string, t *column.Type) string {
			if t.Kind == column.KindBinary {
				return fmt.Sprintf(`'\x%x'`, text)
			}
			if strings.Contains(text, "\x00") { // it would end the statement; in this form the server rejects only the row
				return `E'\000'`
			}
			return "'" + strings.ReplaceAll(text, "'", "''") + "'"
		},
		Unfit:  unfit,
		Settle: "SET CONSTRAINTS ALL IMMEDIATE",
		Conflict: func(key, others []string) string {
			if others == nil {
				return " ON CONFLICT (" + strings.Join(key, ", ") + ") DO NOTHING"
			}
			for i, name := range others {
				others[i] = name + " = excluded." + name
			}
			return " ON CONFLICT (" + strings.Join(key, ", ") + ") DO UPDATE SET " + strings.Join(others, ", ")
		},
	}, err
}

// unfit tells whether a row is at fault: its data (22), a constraint (23), a view's CHECK OPTION (44), a value that is too
// large for an index (54000), or a trigger's RAISE EXCEPTION (P0001).
func unfit(err error) bool {
	return slices.ContainsFunc([]string{"22", "23", "44", "54000", "P0001"}, func(class string) bool { return strings.HasPrefix(code(err), class) })
}
