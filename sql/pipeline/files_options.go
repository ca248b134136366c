package pipeline

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// Files says which files a table reads, and in which form.
type Files struct {
	Path   string // as the connector files takes it
	Format string // empty if the names of the files are to show it
	// OnlyFolders asks for the partition columns alone, for which no file is opened.
	OnlyFolders bool

	names, encoding string

	// The rest is for CSV.
	header                                           bool
	separator, quote, escape, null, skipLines, dates string
}

// Options returns the options of the connector files, other than the path and the format.
func (f Files) Options() map[string]string {
	all := map[string]string{}
	if f.Format == "csv" || f.Format == "" {
		all = map[string]string{
			"header": strconv.FormatBool(f.header), "separator": f.separator, "quote": f.quote, "escape": f.escape,
			"null_value": f.null, "skip_lines": f.skipLines, "dates": f.dates, "decimal": ".",
		}
	}
	if f.Format != "parquet" && f.Format != "avro" {
		all["encoding"] = f.encoding
	}
	all["names"] = f.names
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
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
				at := &syntax.Option{Span: syntax.Span{From: pair[0].Pos().From, To: pair[1].Pos().To}}
				all = append(all, argument{at, text(pair[0]), text(pair[1])})
			}
		default:
			err = errorAt(x.Pos().From, syntax.Refused, "write an option as name => 'value', or in map('name', 'value')")
		}
	}
	return all, err
}

// readCall returns the options of a node for which readsFiles is true, with the defaults of Databricks.
func (s *Script) readCall(n syntax.Node) (*fileCall, *syntax.Error) {
	c := &fileCall{Files: Files{escape: `\`}, typed: true, watch: "10s"}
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
		c.header = c.typed || given("schema") == ""
		evolution := strings.ToLower(given("schemaevolutionmode"))
		if evolution == "rescue" || evolution != "none" && given("schema") == "" {
			c.rescued = "_rescued_data"
		}
	}
	for _, a := range args {
		if s.errorIn(a.at) != nil && a.key() != "path" { // its value is not known
			continue
		}
		if err := s.setOption(c, a); err != nil {
			return nil, errorAt(a.at.Pos().From, syntax.Refused, "the option %s: %v", a.name, err)
		}
	}
	if strings.EqualFold(given("mode"), "FAILFAST") && c.rescued != "" {
		s.note(n, "a value of another type goes to %s and does not fail the job, despite FAILFAST", c.rescued)
	}
	if c.dates != "" && c.Format != "csv" {
		return nil, errorAt(n.Pos().From, syntax.Refused,
			"only the format csv has dates that do not start with the year: name it, or read a string and call to_timestamp")
	}
	if c.Path == "" || strings.Contains(strings.ReplaceAll(c.Path, "${", ""), "{") {
		return nil, errorAt(n.Pos().From, syntax.Refused, "name a file, a folder or a pattern without {a,b}")
	}
	c.Path = searchPattern(c.Path)
	return c, nil
}

// tuningOptions do not change which rows are read.
var tuningOptions = strings.Fields(`schemalocation maxfilespertrigger maxbytespertrigger useincrementallisting
	usenotifications usemanagedfileevents backfillinterval validateoptions region fetchparallelism`)

// impliedOptions have the values with which they say what the connector does anyway.
var impliedOptions = map[string][]string{
	"multiline": {"true", "false"}, "mergeschema": {"true", "false"}, "linesep": {"\n", "\r\n"},
	"includeexistingfiles": {"true"}, "allowoverwrites": {"false"}, "ignorecorruptfiles": {"false"},
	"readercasesensitive": {"false"}, "wholetext": {"false"},
	"ignoreleadingwhitespace": {"false"}, "ignoretrailingwhitespace": {"false"},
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
		flag(&c.header)
	case "infercolumntypes", "inferschema":
		flag(&c.typed)
	case "sep", "delimiter":
		c.separator = a.value
	case "encoding", "charset":
		c.encoding = a.value
	case "quote":
		if c.quote = a.value; a.value == "" {
			return errors.New("quotes cannot be turned off: name a character that the files do not have")
		}
	case "escape":
		c.escape = a.value
	case "nullvalue":
		c.null = a.value
	case "skiprows":
		c.skipLines = a.value
	case "dateformat", "timestampformat":
		return c.setDates(a.value)
	case "recursivefilelookup":
		var recursive bool
		if flag(&recursive); !recursive {
			s.note(a.at, "subfolders are read despite %s: to leave them out, end the path in a pattern such as *.csv", a.name)
		} else if c.partitions == nil {
			c.partitions = []string{}
		}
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
	case "pathglobfilter", "filenamepattern":
		c.names, err = GlobExpression(a.value)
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

// timePattern matches the patterns of dates and timestamps whose values the connector reads. Its groups are the dates
// that start with the day and with the month.
var timePattern = regexp.MustCompile(`^(?:yyyy-MM-dd|(dd?[./-]MM?[./-]yyyy)|(MM?[./-]dd?[./-]yyyy))` +
	`(?:(?: |'T')HH?:mm(?::ss(?:\.S+)?)?(?:X+|Z|'Z')?)?$`)

// setDates takes the order of the day and the month from a pattern.
func (f *Files) setDates(pattern string) error {
	order := f.dates
	switch m := timePattern.FindStringSubmatch(pattern); {
	case m == nil:
		return fmt.Errorf("%q is not supported: read a string, and call to_timestamp with this pattern", pattern)
	case m[1] != "":
		order = "day-first"
	case m[2] != "":
		order = "month-first"
	}
	if f.dates != "" && f.dates != order {
		return errors.New("dates and timestamps must have the day and the month in the same order: read one as a string")
	}
	f.dates = order
	return nil
}

var globPart = regexp.MustCompile(`\[[^]]+]|\{[^{}]*}|\\?.`)

// GlobExpression returns the regular expression for a pattern of file names, such as *.{csv,tsv}.
func GlobExpression(pattern string) (string, error) {
	var convert func(part string) string
	convert = func(part string) string {
		switch {
		case part == "*":
			return ".*"
		case part == "?":
			return "."
		case len(part) > 1 && part[0] == '[':
			return strings.Replace(part, "[!", "[^", 1)
		case len(part) > 1 && part[0] == '{':
			return "(" + strings.ReplaceAll(globPart.ReplaceAllStringFunc(part[1:len(part)-1], convert), ",", "|") + ")"
		}
		return regexp.QuoteMeta(strings.TrimPrefix(part, `\`))
	}
	expression := globPart.ReplaceAllStringFunc(pattern, convert)
	if _, err := regexp.Compile(expression); err != nil || strings.Contains(pattern, "/") {
		return "", errors.New("want a pattern for names without their folders, such as *.csv")
	}
	return expression, nil
}

// mounted returns a location with the local path at which Databricks has dbfs: and file:.
func mounted(location string) string {
	scheme, rest, ok := strings.Cut(location, ":")
	if !ok || scheme != "dbfs" && scheme != "file" {
		return location
	}
	rest = "/" + strings.TrimLeft(rest, "/")
	if scheme == "dbfs" && !strings.HasPrefix(rest, "/Volumes/") {
		return "/dbfs" + rest
	}
	return rest
}

// searchPattern returns the path by which the connector reads folders with their subfolders, as Databricks does. After
// a wildcard, /** finds both the files and the folders that match. A plain name with a dot is taken for a file.
func searchPattern(location string) string {
	location, query := mounted(location), ""
	if i := strings.Index(location, "?"); i >= 0 && strings.Contains(location, "://") {
		location, query = location[:i], location[i:]
	}
	scheme, _, _ := strings.Cut(location, "://")
	folder, last := path.Split(location)
	switch wildcard := strings.ContainsAny(last, "*?["); {
	case strings.Trim(last, "*") == "":
		return folder + "**" + query
	case !wildcard && strings.Contains(last, "."),
		wildcard && slices.Contains([]string{"sftp", "ftp", "ftps"}, scheme): // there, /** finds only folders
		return location + query
	}
	return location + "/**" + query
}
