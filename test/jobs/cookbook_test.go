package jobs

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/flink/flinktest"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/test/rig"
)

// The recipes of the Flink SQL Cookbook run with only their connectors changed. Each query and each INSERT is a job.
// Their rows must equal those that Apache Flink computes from the same seeded input.
func TestCookbook(t *testing.T) {
	testenv.Part(t, "sql")
	root := os.Getenv("WEIR_FLINK_COOKBOOK")
	if root == "" {
		testenv.NotApplicable(t, "WEIR_FLINK_COOKBOOK names no checkout of github.com/ververica/flink-sql-cookbook")
	}
	pages, err := fs.Glob(os.DirFS(root), "*/*/*.md")
	rig.Check(t, err)
	judge := flinktest.Start(t)
	run, refused, foreign := 0, 0, 0
	for _, page := range pages {
		t.Run(strings.TrimSuffix(filepath.Base(page), ".md"), func(t *testing.T) {
			path := filepath.Join(root, page)
			text, err := os.ReadFile(path)
			rig.Check(t, err)
			r := readRecipe(t, path, string(text))
			if r.foreign {
				foreign++
				t.Log("it needs a user function or Hive")
				return
			}
			results, err := r.run(t)
			if seeded := withSeededInput(string(text)); err == nil && seeded != string(text) {
				r = readRecipe(t, path, seeded)
				results, err = r.run(t)
				rig.Check(t, err)
			}
			switch {
			case errors.As(err, new(*streaming.Mistakes)):
				refused++
				t.Logf("refused: %v", err)
			case err != nil:
				t.Errorf("it was accepted, and failed: %v", err)
			default:
				run++
				r.compare(t, judge, results)
			}
		})
	}
	t.Logf("%d recipes ran, %d were refused, and %d need a user function or Hive", run, refused, foreign)
	if run == 0 || run*10 < (len(pages)-foreign)*9 {
		t.Error("less than 90 % ran")
	}
}

// A recipe is the statements of one page.
type recipe struct {
	folder           string
	definitions      []syntax.Statement
	inserts, queries []syntax.Statement // the query of each insert is among the queries too
	foreign          bool
	input            map[string][][]any // the generated rows of each table
}

var (
	sqlBlock       = regexp.MustCompile("(?is)```sql(.*?)```")
	straySemicolon = regexp.MustCompile(`;(\s*LEFT JOIN)`) // a misprint, at which Flink fails too
	firstWord      = regexp.MustCompile(`(?i)^(CREATE|SELECT|WITH|INSERT|BEGIN|SET)\b`)
)

func readRecipe(t *testing.T, page, text string) *recipe {
	r, defined := &recipe{folder: filepath.Dir(page), input: map[string][][]any{}}, map[string]bool{}
	for _, block := range sqlBlock.FindAllStringSubmatch(text, -1) {
		script := straySemicolon.ReplaceAllString(block[1], "$1")
		if !firstWord.MatchString(syntax.WithoutComments(script, syntax.Flink)) { // a clause that the text explains
			continue
		}
		if strings.Contains(script, "CREATE FUNCTION") || strings.Contains(script, "CREATE CATALOG") {
			return &recipe{foreign: true}
		}
		statements, mistakes := syntax.ParseScript(script, syntax.Flink)
		if len(mistakes) > 0 {
			t.Fatal(mistakes[0])
		}
		for _, statement := range statements {
			switch s := statement.(type) {
			case *syntax.Query:
				r.queries = append(r.queries, s)
			case *syntax.Insert:
				r.inserts, r.queries = append(r.inserts, s), append(r.queries, s.Query)
			case *syntax.StatementSet:
				r.inserts = append(r.inserts, s)
				for _, insert := range s.Inserts {
					r.queries = append(r.queries, insert.Query)
				}
			case *syntax.DeclareTable:
				if !defined[s.Table.String()] { // a page may show its table twice
					defined[s.Table.String()], r.definitions = true, append(r.definitions, s)
				}
			default:
				r.definitions = append(r.definitions, s)
			}
		}
	}
	return r
}

func optionOf(s *syntax.DeclareTable, key string) string {
	for _, o := range s.Options {
		if o.Key == key {
			return o.Value
		}
	}
	return ""
}

func setOptions(s *syntax.DeclareTable, pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		s.Options = slices.DeleteFunc(s.Options, func(o *syntax.Option) bool { return o.Key == pair[0] })
		if pair[1] != "" {
			s.Options = append(s.Options, &syntax.Option{Key: pair[0], Value: pair[1]})
		}
	}
}

// run runs the jobs of the recipe, and returns the changes that each query printed.
func (r *recipe) run(t *testing.T) (map[string]string, error) {
	tables, topics := map[string]*syntax.DeclareTable{}, []string(nil)
	for _, definition := range r.definitions {
		if s, ok := definition.(*syntax.DeclareTable); ok {
			if tables[s.Table.String()] = s; optionOf(s, "topic") != "" {
				topics = append(topics, optionOf(s, "topic"))
			}
		}
	}
	b, script := newBench(t, topics...), inFlink
	for _, definition := range r.definitions {
		if s, ok := definition.(*syntax.DeclareTable); ok {
			r.changeConnector(b, s, tables[s.Like.String()])
		}
		script += syntax.Print(definition, syntax.Flink) + ";\n"
	}
	results := map[string]string{}
	for _, s := range slices.Concat(r.inserts, r.queries) {
		text := syntax.Print(s, syntax.Flink)
		if r.isIllustration(text) {
			continue
		}
		printed, err := printedBy(b, script+text)
		if err != nil {
			return nil, err
		}
		if _, ok := s.(*syntax.Query); ok {
			results[text] = printed
		}
	}
	return results, nil
}

// printedBy runs a job, and returns its standard output.
func printedBy(b *bench, script string) (string, error) {
	printed, err := os.Create(filepath.Join(b.dir, "printed"))
	rig.Check(b.t, err)
	defer func(was *os.File) { os.Stdout = was; rig.Check(b.t, printed.Close()) }(os.Stdout)
	os.Stdout = printed
	if err := b.try(script); err != nil {
		return "", err
	}
	text, err := os.ReadFile(printed.Name())
	return string(text), err
}

// isIllustration reports whether a query is not meant to run: the page on hints shows one that fails without its hint,
// and one over a table that the reader is to supply.
func (r *recipe) isIllustration(query string) bool {
	return strings.HasSuffix(r.folder, "override_table_options") && !strings.Contains(query, "ignore-parse-errors")
}

// changeConnector makes a table local and bounded. like is the table of its LIKE, or nil.
func (r *recipe) changeConnector(b *bench, s, like *syntax.DeclareTable) {
	switch connector := optionOf(s, "connector"); {
	case connector == "datagen":
		setOptions(s, "rows-per-second", "1000000", "number-of-rows", "200")
	case strings.HasSuffix(connector, "kafka"):
		setOptions(s, "properties.bootstrap.servers", "")
		if optionOf(s, "format") == "avro" {
			setOptions(s, "format", "json")
		}
	case connector == "filesystem" && s.PartitionBy != nil:
		s.Options = nil
		setOptions(s, "connector", "delta", "table", s.Table.String())
	case connector == "filesystem":
		setOptions(s, "path", filepath.Join(r.folder, filepath.Base(optionOf(s, "path"))))
	case connector != "blackhole": // faker and databases
		columns := s.Columns
		if like != nil {
			columns = like.Columns
		}
		lines, rows := fakeRows(b.t, s, columns)
		b.write(s.Table.String(), lines...)
		r.input[s.Table.String()] = rows
		s.Options = nil
		setOptions(s, "connector", "filesystem", "path", "${dir}/"+s.Table.String(), "format", "json")
	}
}

// choices finds the words among which an expression of faker chooses.
var choices = regexp.MustCompile(`[(|]([\w/ -]+)|'([\w/ -]+)'`)

// fakeRows returns the same seeded rows as lines of JSON and as lists of values.
func fakeRows(t *testing.T, s *syntax.DeclareTable, columns []*syntax.ColumnDef) (lines []string, rows [][]any) {
	random := rand.New(rand.NewPCG(uint64(len(s.Table.String())), 1))
	for i := range 200 {
		row, values := map[string]any{}, []any(nil)
		for _, c := range columns {
			word := fmt.Sprint("w", random.IntN(5))
			if found := choices.FindAllStringSubmatch(strings.ReplaceAll(optionOf(s, "fields."+c.Name.Name+".expression"), `\`, ""), -1); found != nil {
				m := found[random.IntN(len(found))]
				word = m[1] + m[2]
			}
			switch {
			case c.Type == nil:
				continue
			case c.Type.Name == "array":
				row[c.Name.Name] = []string{word, "w0"}
			case strings.HasPrefix(c.Type.Name, "timestamp"):
				at := time.Date(2026, 1, 1, 0, 0, 7*i+random.IntN(3), 0, time.UTC).Format(time.DateTime)
				if c.Type.Name == "timestamp_ltz" {
					at += "Z"
				}
				row[c.Name.Name] = at
			case c.Type.Name == "string" || strings.Contains(c.Type.Name, "char"):
				row[c.Name.Name] = word
			default:
				row[c.Name.Name] = 1 + random.IntN(20)
			}
			values = append(values, row[c.Name.Name])
		}
		line, err := json.Marshal(row)
		rig.Check(t, err)
		lines, rows = append(lines, string(line)), append(rows, values)
	}
	return lines, rows
}
