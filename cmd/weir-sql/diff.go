package main

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/viewdiff"
)

// diffCommand does the work of weir apply --diff.
func diffCommand() *cobra.Command {
	var o sql.Options
	var request viewdiff.Request
	cmd := &cobra.Command{
		Args: cobra.NoArgs, SilenceUsage: true, SilenceErrors: true,
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := json.NewDecoder(cmd.InOrStdin()).Decode(&request); err != nil {
				return err
			}
			return os.Chdir(request.WorkDir)
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			cluster, secrets := people.Of(cmd), secret.New(target.Find(cmd, ".").SecretsDir())
			o.Person, o.KnownPerson = cluster.Me, cluster.MeIfKnown
			o.External = sql.External{Connectors: connectors(), Reveal: secrets.RevealAll}
			o.External.Settings = func(ctx context.Context) (map[string]string, error) {
				all, err := cluster.Kafka(ctx)
				if err != nil {
					return nil, err
				}
				maps.Copy(all, request.Settings)
				return secrets.RevealAll(all)
			}
			if _, err := findFunctions(cmd, &o, filepath.Join(request.Project, config.FileName)); err != nil {
				return err
			}
			s, err := sql.New(cmd.Context(), o)
			if err != nil {
				return err
			}
			results, err := s.Diff(cmd.Context(), request.Views)
			if err = errors.Join(err, s.Close()); err != nil {
				return err
			}
			for i := range results {
				results[i].Unknown = secrets.Redact(results[i].Unknown)
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(results)
		},
	}
	target.NeedLake(cmd, &o.Lake)
	return cmd
}
