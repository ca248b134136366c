package pipeline

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Files says which files a table reads, and in which form.
type Files struct {
	Path   string // as the connector files takes it
	Format string // empty if the names of the files are to show it

	Header              bool // of CSV
	Separator, Encoding string
}

// A fileCall is read_files(..), cloud_files(..) or format.`path` with its options read.
type fileCall struct {
	Files
	typed         bool // CSV and JSON get other types than STRING
	schema, hints []*syntax.ColumnDef
	partitions    []string // nil if they are to be inferred
	rescued       string   // the name of the column; empty without one
	watch         string
}

var fileFormats = []string{"json", "csv", "parquet", "avro", "text"}

// readsFiles reports whether a node is an item of FROM that becomes a fileCall.
func readsFiles(n syntax.Node) bool {
	switch t := n.(type) {
	case *syntax.TableFunc:
		return key(t.Call.Name) == "read_files" || key(t.Call.Name) == "cloud_files"
	case *syntax.TableName:
		return len(t.Name) == 2 && slices.Contains(fileFormats, key(t.Name[:1])) &&
			strings.ContainsAny(t.Name[1].Name, "/.{") && t.AsOf == nil && t.Hints == nil
	}
	return false
}

// An argument is an option of a call.
type argument struct {
	at          syntax.Node
	name, value string
}

// key returns the name without the prefix that cloud_files has and read_files lacks.
func (a argument) key() string { return strings.TrimPrefix(strings.ToLower(a.name), "cloudfiles.") }

// constant returns the text of a literal, or of a concatenation of literals.
func constant(x syntax.Expr) (text string, ok bool) {
	var parts []syntax.Expr
	switch x := x.(type) {
	case *syntax.Literal:
		return x.Value, x.Kind != syntax.Null
	case *syntax.Binary:
		parts, ok = []syntax.Expr{x.Left, x.Right}, x.Op == "||"
	case *syntax.Call:
		parts, ok = x.Args, key(x.Name) == "concat"
	}
	for _, part := range parts {
		more, isConstant := constant(part)
		text, ok = text+more, ok && isConstant
	}
	return text, ok
}

// arguments reads (path, name => value, ..) and (path, format, map(name, value, ..)).
func arguments(call *syntax.Call) (all []argument, err *syntax.Error) {
	text := func(x syntax.Expr) string {
		value, ok := constant(x)
		if !ok {
			err = errorAt(x.Pos().From, syntax.Refused, "%s takes only literals and parameters", call.Name)
		}
		return value
	}
	for i, x := range call.Args {
		named, isNamed := x.(*syntax.NamedArg)
		switch pairs, isCall := x.(*syntax.Call); {
		case isNamed:
			all = append(all, argument{x, named.Name.Name, text(named.Value)})
		case i < 2:
			all = append(all, argument{x, []string{"path", "format"}[i], text(x)})
		case isCall && key(pairs.Name) == "map" && len(pairs.Args)%2 == 0:
			for pair := range slices.Chunk(pairs.Args, 2) {
				all = append(all, argument{pair[0], text(pair[0]), text(pair[1])})
			}
		default:
			err = errorAt(x.Pos().From, syntax.Refused, "write an option as name => 'value', or in map('name', 'value')")
		}
	}
	return all, err
}

// readCall returns the options of a node for which readsFiles is true, with the defaults of Databricks.
func (s *Script) readCall(n syntax.Node) (*fileCall, *syntax.Error) {
	c := &fileCall{typed: true, watch: "10s"}
	var args []argument
	var err *syntax.Error
	given := func(key string) string {
		if i := slices.IndexFunc(args, func(a argument) bool { return a.key() == key }); i >= 0 {
			return args[i].value
		}
		return ""
	}
	if t, ok := n.(*syntax.TableName); ok {
		c.Format, c.Path = key(t.Name[:1]), t.Name[1].Name
		c.typed = c.Format != "csv"
	} else if args, err = arguments(n.(*syntax.TableFunc).Call); err != nil {
		return nil, err
	} else {
		c.typed = key(n.(*syntax.TableFunc).Call.Name) == "read_files"
		c.Header = c.typed || given("schema") == ""
		evolution := strings.ToLower(given("schemaevolutionmode"))
		if evolution == "rescue" || evolution != "none" && given("schema") == "" {
			c.rescued = "_rescued_data"
		}
	}
	for _, a := range args {
		if err := s.setOption(c, a); err != nil {
			return nil, errorAt(a.at.Pos().From, syntax.Refused, "the option %s: %v", a.name, err)
		}
	}
	if strings.EqualFold(given("mode"), "FAILFAST") && c.rescued != "" {
		s.note(n, "a value of another type goes to %s and does not fail the job, despite FAILFAST", c.rescued)
	}
	names := cmp.Or(given("pathglobfilter"), given("filenamepattern"))
	if c.Path == "" || strings.Contains(strings.ReplaceAll(c.Path+names, "${", ""), "{") {
		return nil, errorAt(n.Pos().From, syntax.Refused, "name a file, a folder or a pattern without {a,b}")
	}
	c.Path = searchPattern(c.Path, names)
	return c, nil
}

// tuningOptions do not change which rows are read.
var tuningOptions = strings.Fields(`schemalocation maxfilespertrigger maxbytespertrigger useincrementallisting
	usenotifications usemanagedfileevents backfillinterval validateoptions region fetchparallelism`)

// impliedOptions have the values with which they say what the connector does anyway.
var impliedOptions = map[string][]string{
	"multiline": {"true", "false"}, "mergeschema": {"true", "false"}, "recursivefilelookup": {"true", "false"},
	"includeexistingfiles": {"true"}, "allowoverwrites": {"false"}, "ignorecorruptfiles": {"false"},
	"readercasesensitive": {"false"}, "wholetext": {"false"}, "quote": {`"`}, "escape": {`"`}, "nullvalue": {""},
	"mode": {"permissive", "failfast"}, "schemaevolutionmode": {"rescue", "none", "addnewcolumns"},
}

func (s *Script) setOption(c *fileCall, a argument) (err error) {
	flag := func(to *bool) {
		if *to, err = strconv.ParseBool(strings.ToLower(a.value)); err != nil {
			err = errors.New("want true or false")
		}
	}
	switch name, lower := a.key(), strings.ToLower(a.value); name {
	case "path":
		c.Path = a.value
	case "format":
		if c.Format = lower; !slices.Contains(fileFormats, lower) {
			return fmt.Errorf("%s is not supported: use %s", a.value, strings.Join(fileFormats, ", "))
		}
	case "header":
		flag(&c.Header)
	case "infercolumntypes", "inferschema":
		flag(&c.typed)
	case "sep", "delimiter":
		c.Separator = a.value
	case "encoding", "charset":
		c.Encoding = a.value
	case "schema":
		c.schema, err = syntax.ParseColumns(a.value, syntax.Spark)
	case "schemahints":
		c.hints, err = syntax.ParseColumns(a.value, syntax.Spark)
	case "partitioncolumns":
		c.partitions = strings.FieldsFunc(a.value, func(r rune) bool { return r == ',' || r == ' ' })
	case "rescueddatacolumn":
		c.rescued = a.value
	case "watch":
		c.watch = a.value
	case "pathglobfilter", "filenamepattern": // part of the path
	default:
		switch values := impliedOptions[name]; {
		case slices.Contains(tuningOptions, name):
			s.note(a.at, "the option %s is ignored", a.name)
		case values == nil:
			return errors.New("it is not supported: remove it, or declare a table with the connector files")
		case !slices.Contains(values, lower):
			return fmt.Errorf("%q is not supported: use one of %q", a.value, values)
		case lower == "addnewcolumns":
			s.note(a.at, "a running job adds no columns: name a new field in schemaHints to read it")
		}
	}
	return err
}

// searchPattern returns the path by which the connector reads a folder with its subfolders, as Databricks does. A last
// segment with a dot or a wildcard stands for files. names is a pattern for the names of the files, or empty.
func searchPattern(location, names string) string {
	if rest, ok := strings.CutPrefix(location, "dbfs:"); ok { // as Databricks mounts it
		location = "/" + strings.TrimLeft(rest, "/")
		if !strings.HasPrefix(location, "/Volumes/") {
			location = "/dbfs" + location
		}
	} else if rest, ok := strings.CutPrefix(location, "file:"); ok {
		location = "/" + strings.TrimLeft(rest, "/")
	}
	query := ""
	if i := strings.Index(location, "?"); i >= 0 && strings.Contains(location, "://") {
		location, query = location[:i], location[i:]
	}
	switch folder, last := path.Split(location); {
	case strings.Trim(last, "*") == "":
		location = folder
	case names == "" && strings.ContainsAny(last, ".*?["):
		return location + query
	default:
		location += "/"
	}
	return location + path.Join("**", names) + query
}
