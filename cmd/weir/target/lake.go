package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/secret"
)

// AddLakeFlags is AddFlags for a command that opens a lake.
func AddLakeFlags(cmd *cobra.Command) {
	AddFlags(cmd)
	cmd.Flags().String("lake", "", "folder or URL of the tables (default: the lake of the cluster or the project, or "+DefaultLake+")")
	cmd.Flags().String("secrets", secret.DefaultDir, "folder with one file for each secret that is referred to as ${secret:NAME}")
	cli.NameVariables(cmd, "lake", "secrets")
}

// NeedLake gives cmd the flags of AddLakeFlags, and sets *lake before it runs. Errors do not show the values of the
// secrets that the lake's URL refers to.
func NeedLake(cmd *cobra.Command, lake *string) {
	AddLakeFlags(cmd)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return Find(cmd, ".").WithLake(cmd.Context(), func(root string) error {
			*lake = root
			return run(cmd, args)
		})
	}
}

// SecretsDir returns the folder of the secrets on this machine.
func (t *Target) SecretsDir() string { return cmp.Or(t.given("secrets"), secret.DefaultDir) }

// WithLake calls f with the lake, whose references to secrets are resolved, and hides their values in its error.
func (t *Target) WithLake(ctx context.Context, f func(root string) error) error {
	root, err := t.Lake(ctx)
	if err != nil {
		return err
	}
	secrets := secret.New(t.SecretsDir())
	if root, err = secrets.Reveal(root); err != nil {
		return fmt.Errorf("--lake: %w", err)
	}
	return secrets.HideError(f(root))
}

// RevealedLake is Lake with the values of secrets. It is to be opened, and not shown.
func (t *Target) RevealedLake(ctx context.Context) (string, error) {
	root, err := t.Lake(ctx)
	if err != nil {
		return "", err
	}
	return t.reveal(root)
}

func (t *Target) reveal(root string) (string, error) { return secret.New(t.SecretsDir()).Reveal(root) }

// KnownLake returns the lake of a flag, a variable or the project's weir dev, or "". It asks no cluster.
func (t *Target) KnownLake() string { return cmp.Or(t.given("lake"), t.dev.Lake) }

// LakeAround returns the known or the default lake if a folder or a URL is in it, and the path from there.
func (t *Target) LakeAround(at string) (root, path string, ok bool) {
	root, err := t.reveal(cmp.Or(t.KnownLake(), DefaultLake))
	path, ok = strings.CutPrefix(place(at), place(root)+"/")
	return root, path, ok && err == nil
}

// HasLake reports whether anything points to a lake: a flag, a variable, a project, or the default folder.
func (t *Target) HasLake() bool {
	return t.given("lake") != "" || t.Named || t.Env != "" || t.Project != nil || t.unusable != nil || !missing(DefaultLake)
}

// Lake returns the folder or the URL of the lake, which may refer to secrets.
func (t *Target) Lake(ctx context.Context) (string, error) {
	given := t.given("lake")
	if err := t.check("lake", given != "" || t.Named); err != nil {
		return "", err
	}
	if given != "" && (t.flagged("lake") || t.Env == "") {
		return given, nil
	}
	root, err := cmp.Or(t.dev.Lake, DefaultLake), error(nil)
	if t.Named {
		root, err = t.clusterLake(ctx)
	}
	switch {
	case err != nil || given == "":
		return root, err
	case t.samePlace(given, root):
		if t.Named || !strings.Contains(given, "?") && strings.Contains(root, "?") {
			return root, nil // with the options of both
		}
		return given, nil
	}
	return "", fmt.Errorf("the lake of %s is %s, but %s is %s: unset the variable, or choose one with --lake", t.envText(), place(root), cli.Variable("lake"), place(given))
}

func (t *Target) clusterLake(ctx context.Context) (string, error) {
	lake, err := t.ask(ctx, "lake")
	isFolder := !strings.Contains(lake.Root, "://") && !secret.Refers(lake.Root)
	if err == nil && isFolder && missing(lake.Root) && missing(filepath.Dir(lake.Root)) { // a new lake has no folder yet
		err = fmt.Errorf("it is the folder %s, which this machine does not have", lake.Root)
	}
	if err == nil {
		return t.locate(ctx, lake)
	}
	// A server with --login names its cluster to verify the tokens of its clients, and need not have one itself.
	if t.flagged("login") && t.Env == "" && !missing(DefaultLake) {
		fmt.Fprintf(t.cmd.ErrOrStderr(), "warning: serving %s, because the cluster does not say where its lake is; --lake avoids this warning: %v\n", DefaultLake, err)
		return DefaultLake, nil
	}
	return "", fmt.Errorf("cannot use the lake of the cluster at %s, unless you name it with --lake: %w", t.Address, err)
}

func missing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// place returns a folder or a URL in a form that can be compared and shown.
func place(root string) string {
	if strings.Contains(root, "://") {
		root, _, _ = strings.Cut(root, "?")
		path, isFile := strings.CutPrefix(root, "file://")
		if !isFile {
			return strings.TrimSuffix(root, "/")
		}
		root = path
	}
	if abs, err := filepath.Abs(root); err == nil {
		root = abs
	}
	if resolved, err := filepath.EvalSymlinks(root); err == nil {
		return resolved
	}
	return root
}
