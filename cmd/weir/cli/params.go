package cli

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/secret"
)

// AddParams gives cmd the flag --param. of says whose parameters they are.
func AddParams(cmd *cobra.Command, of string) {
	cmd.Flags().StringArray("param", nil, "parameter of "+of+", as KEY=VALUE; may be repeated")
}

// Params returns the parameters of --param and of the KEY=VALUE arguments, which count before those.
func Params(cmd *cobra.Command, args []string) (map[string]string, error) {
	params := map[string]string{}
	flag := cmd.Flag("param").Value.(interface{ GetSlice() []string })
	if err := ParsePairs("--param", flag.GetSlice(), params); err != nil {
		return nil, err
	}
	return params, ParsePairs("parameter", args, params)
}

// ParsePairs adds KEY=VALUE pairs to a map. flag names them in an error.
func ParsePairs(flag string, pairs []string, into map[string]string) error {
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return fmt.Errorf("%s %q: want KEY=VALUE", flag, p)
		}
		into[k] = v
	}
	return nil
}

// AddSecrets says where parameters and settings find what they name as secret:NAME.
func AddSecrets(f *pflag.FlagSet, dir *string) {
	f.StringVar(dir, "secrets", secret.DefaultDir, "folder with one file for each secret that parameters and settings refer to as secret:NAME")
}

// AbsPath returns the absolute form of a path, or the path itself if that cannot be found.
func AbsPath(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
