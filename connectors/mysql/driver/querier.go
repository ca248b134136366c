package driver

import (
	"log/slog"

	"github.com/weirstream/weir/connectors/internal/changes"
)

// Querier returns the function that runs the statements of a flow's query step.
func (Source) Querier(connection string, settings map[string]string) changes.QueryFunc {
	d, err := target{}.Dialect(connection, settings, slog.New(slog.DiscardHandler))
	return (&changes.Querier{Server: d.Server, Invalid: err, ReadOnly: "SET SESSION TRANSACTION READ ONLY", Unfit: unfit}).Query
}
