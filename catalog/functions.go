package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake"
)

// functionsFolder holds a file DATABASE/NAME.json for each function, with both names in lower case.
const functionsFolder = entries + "_functions/"

// A Function is an SQL function that is stored in the lake.
type Function struct {
	SQL     string          `json:"sql"`              // its CREATE FUNCTION statement
	Dialect string          `json:"dialect"`          // of SQL: duckdb or spark
	Within  string          `json:"within,omitempty"` // database of the names in it that have none; default
	Result  json.RawMessage `json:"result"`           // a Delta schema, with one column for a scalar function

	Settings map[string]string `json:"settings,omitempty"` // as in View
}

func functionPath(database, name string) string {
	return functionsFolder + strings.ToLower(database+"/"+name) + ".json"
}

// Functions returns the names of the functions of each database, in lower case and in order.
func (c *Catalog) Functions(ctx context.Context) (map[string][]string, error) {
	names := map[string][]string{}
	for info, err := range c.store.List(ctx, functionsFolder, "") {
		if err != nil {
			return nil, err
		}
		database, file, _ := strings.Cut(strings.TrimPrefix(info.Path, functionsFolder), "/")
		if name, ok := strings.CutSuffix(file, ".json"); ok {
			names[database] = append(names[database], name)
		}
	}
	return names, nil
}

// Function returns a function, or ErrNotFound.
func (c *Catalog) Function(ctx context.Context, database, name string) (*Function, error) {
	if err := valid(database, name); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	text, err := c.store.Get(ctx, functionPath(database, name))
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, fmt.Errorf("function %s.%s: %w", database, name, ErrNotFound)
	}
	if err != nil {
		return nil, err
	}
	f := &Function{}
	if err := json.Unmarshal(text, f); err != nil {
		return nil, fmt.Errorf("catalog: %s is damaged: %w", functionPath(database, name), err)
	}
	return f, nil
}

// PutFunction stores a function, and creates its database if there is none. Without replace, a function of the same
// name stays, and the error is ErrExists.
func (c *Catalog) PutFunction(ctx context.Context, database, name string, f Function, replace bool) error {
	text, err := json.Marshal(f)
	if err := errors.Join(err, valid(database, name)); err != nil {
		return err
	}
	if err := c.Create(ctx, Entry{Database: database}); err != nil && !errors.Is(err, ErrExists) {
		return err
	}
	if replace {
		return c.store.Put(ctx, functionPath(database, name), text)
	}
	err = c.store.PutIfAbsent(ctx, functionPath(database, name), text)
	if errors.Is(err, deltalake.ErrExists) {
		return fmt.Errorf("function %s.%s %w", database, name, ErrExists)
	}
	return err
}

// DropFunction removes a function, if there is one.
func (c *Catalog) DropFunction(ctx context.Context, database, name string) error {
	if err := valid(database, name); err != nil {
		return err
	}
	return c.store.Delete(ctx, functionPath(database, name))
}

// dropFunctions removes all functions of a database.
func (c *Catalog) dropFunctions(ctx context.Context, database string) error {
	all, err := c.Functions(ctx)
	for _, name := range all[strings.ToLower(database)] {
		err = errors.Join(err, c.DropFunction(ctx, database, name))
	}
	return err
}

// withoutFunctions returns ErrNotEmpty for a database that has functions.
func (c *Catalog) withoutFunctions(ctx context.Context, database string) error {
	all, err := c.Functions(ctx)
	if n := len(all[strings.ToLower(database)]); n > 0 {
		return fmt.Errorf("database %s is %w: drop its %d functions first", database, ErrNotEmpty, n)
	}
	return err
}
