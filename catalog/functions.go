package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/catalog/functionfile"
	"github.com/weirstream/weir/deltalake"
)

// A Function is an SQL function that is stored in the lake.
type Function = functionfile.Function

// Functions returns the names of the functions of each database, in lower case and in order.
func (c *Catalog) Functions(ctx context.Context) (map[string][]string, error) {
	return functionfile.Names(ctx, c.store)
}

// Function returns a function, or ErrNotFound.
func (c *Catalog) Function(ctx context.Context, database, name string) (*Function, error) {
	if err := valid(database, name); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotFound, err)
	}
	f, err := functionfile.Read(ctx, c.store, database, name)
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil, fmt.Errorf("function %s.%s: %w", database, name, ErrNotFound)
	}
	return f, err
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
		return c.store.Put(ctx, functionfile.Path(database, name), text)
	}
	err = c.store.PutIfAbsent(ctx, functionfile.Path(database, name), text)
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
	return c.store.Delete(ctx, functionfile.Path(database, name))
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
