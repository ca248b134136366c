package functionfile

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// folder holds a file DATABASE/NAME.json for each function, with both names in lower case.
const folder = "_catalog/_functions/"

// A Function is an SQL function that is stored in the lake.
type Function struct {
	SQL     string          `json:"sql"`              // its CREATE FUNCTION statement
	Dialect string          `json:"dialect"`          // of SQL: duckdb or spark
	Within  string          `json:"within,omitempty"` // database of the names in it that have none; default
	Result  json.RawMessage `json:"result"`           // a Delta schema, with one column for a scalar function

	Settings map[string]string `json:"settings,omitempty"` // as in catalog.View
}

// Path returns that of a function's file within the lake.
func Path(database, name string) string {
	return folder + strings.ToLower(database+"/"+name) + ".json"
}

// Names returns the names of the functions of each database, in lower case and in order.
func Names(ctx context.Context, lake deltalake.Store) (map[string][]string, error) {
	names := map[string][]string{}
	for info, err := range lake.List(ctx, folder, "") {
		if err != nil {
			return nil, err
		}
		database, file, _ := strings.Cut(strings.TrimPrefix(info.Path, folder), "/")
		if name, ok := strings.CutSuffix(file, ".json"); ok {
			names[database] = append(names[database], name)
		}
	}
	return names, nil
}

// Read returns a function, or deltalake.ErrNotFound.
func Read(ctx context.Context, lake deltalake.Store, database, name string) (*Function, error) {
	text, err := lake.Get(ctx, Path(database, name))
	if err != nil {
		return nil, err
	}
	f := &Function{}
	if err := json.Unmarshal(text, f); err != nil {
		return nil, fmt.Errorf("catalog: %s is damaged: %w", Path(database, name), err)
	}
	return f, nil
}

// SparkDialect returns the Dialect of a view or a function in Spark's dialect. With settings it has another name, so
// that versions of Weir which would ignore them refuse it.
func SparkDialect(settings map[string]string) string {
	if len(settings) > 0 {
		return "spark with settings"
	}
	return "spark"
}
