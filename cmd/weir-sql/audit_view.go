package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/viewaudit"
)

// auditView is the side of package viewaudit that has DuckDB. It runs beside jobs, so it takes one thread and little
// memory, and spills into the folder of its task.
func auditView(ctx context.Context, in io.Reader, out io.Writer) error {
	var req viewaudit.Request
	if err := json.NewDecoder(in).Decode(&req); err != nil {
		return err
	}
	settings := map[string]string{}
	for _, entry := range os.Environ() {
		if pair, ok := strings.CutPrefix(entry, viewaudit.SettingPrefix); ok {
			key, value, _ := strings.Cut(pair, "=")
			settings[key] = value
		}
	}
	s, err := sql.New(ctx, sql.Options{
		Lake: os.Getenv("WEIR_LAKE"), Threads: 1, Memory: "512MiB", Temp: ".",
		// It reads what the view's job has read, and returns no rows.
		Person: func(context.Context) (catalog.Person, error) { return catalog.Person{Admin: true}, nil },
		External: sql.External{
			Connectors: connectors(), Reveal: secret.New(os.Getenv("WEIR_SECRETS")).RevealAll,
			Settings: func(context.Context) (map[string]string, error) { return settings, nil },
		},
	})
	if err != nil {
		return err
	}
	result, err := s.Audit(ctx, req)
	if err = errors.Join(err, s.Close()); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}
