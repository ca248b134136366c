package stmt

import (
	"encoding/hex"
	"net/url"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// FilesFunction is the table function that reads files with options.
const FilesFunction = "read_files"

// filesPrefix begins the version of a Ref to a call of FilesFunction. The arguments follow it in hexadecimal, because
// DuckDB's names ignore letter case.
const filesPrefix = "files "

// Files returns what a call of FilesFunction reads.
func (f *Fragment) Files(x *syntax.Call) (Ref, error) {
	usage := f.ErrorAt(x.Span, "write %s('PATH', format => 'csv', ..), with each option once", FilesFunction)
	args := url.Values{}
	for i, arg := range x.Args {
		name := "path"
		named, isNamed := arg.(*syntax.NamedArg)
		if isNamed {
			name, arg = strings.ToLower(named.Name.Name), named.Value
		}
		if isNamed == (i == 0) || args.Has(name) {
			return Ref{}, usage
		}
		value, err := f.Constant(arg, "a string, true or false", syntax.String, syntax.Bool)
		if err != nil {
			return Ref{}, err
		}
		args.Set(name, value)
	}
	if args.Get("path") == "" {
		return Ref{}, usage
	}
	return Ref{Path: []string{FilesFunction}, Version: filesPrefix + hex.EncodeToString([]byte(args.Encode()))}, nil
}

// IsFiles reports whether the ref comes from Files.
func (r Ref) IsFiles() bool { return strings.HasPrefix(r.Version, filesPrefix) }

// FileArguments returns the arguments of a ref from Files, by their names in lower case. The first is named path.
func (r Ref) FileArguments() map[string]string {
	text, _ := hex.DecodeString(strings.TrimPrefix(r.Version, filesPrefix))
	values, _ := url.ParseQuery(string(text))
	args := map[string]string{}
	for name := range values {
		args[name] = values.Get(name)
	}
	return args
}
