package driver

import (
	"log/slog"
	"strconv"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/dataflow"
)

const readOnly = "SET default_transaction_read_only = on"

// Querier returns the function that runs the statements of a flow's query step.
func (Source) Querier(connection string, settings map[string]string) changes.QueryFunc {
	d, err := target{}.Dialect(connection, settings, slog.New(slog.DiscardHandler))
	return (&changes.Querier{Server: d.Server, Invalid: err, ReadOnly: readOnly, Unfit: unfit}).Query
}

// Lookup returns the function by which a lookup join reads the table of a source that has a url.
func (Source) Lookup(c dataflow.Connector, columns, keys []string) (changes.LookupFunc, error) {
	cfg, err := read(c, nil, "", "")
	if err != nil {
		return nil, err
	}
	cfg.Once = true // its log is not read
	q := &changes.Querier{Server: &server{cfg: cfg}, ReadOnly: readOnly, Unfit: unfit}
	return q.Lookup(c.Options["tables"], columns, keys, func(n int) string { return "$" + strconv.Itoa(n) }), nil
}
