package connect

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// sqlCommand is spark.sql. It checks a query and returns it, and runs any other statement and returns its rows.
func (r *request) sqlCommand(m *wire.Relation) (*wire.Relation, error) {
	root := m
	if m != nil && m.WithRelations != nil {
		root = m.WithRelations.Root
	}
	if root == nil || root.SQL == nil {
		return nil, errNoPlan
	}
	text, err := r.substituteSettings(root.SQL.Query)
	if err != nil {
		return nil, err
	}
	if set := setStatement.FindStringSubmatch(text); set != nil {
		return commandResult(r.setBySQL(set[1], set[2] != "", set[3]))
	}
	words := strings.Fields(strings.ToUpper(strings.TrimRight(text, "; \n")))
	root.SQL.Query = r.withoutDatabaseClauses(cmp.Or(showQueries[strings.Join(words, " ")], text))
	statement, err := r.frames.Statement(m)
	if err == nil {
		statement, err = r.locatePaths(statement)
	}
	if err != nil {
		return nil, err
	}
	switch n := statement.(type) {
	case *syntax.Query:
		return r.bindQuery(m, n)
	case *syntax.CreateTable:
		keepHiveOverwrite(n, text)
	}
	return commandResult(r.statementRows(statement))
}

// showQueries answer the kinds of SHOW that the engine lacks.
var showQueries = map[string]string{
	"SHOW CATALOGS":          "SELECT current_catalog() AS catalog",
	"SHOW CURRENT NAMESPACE": "SELECT current_catalog() AS catalog, current_database() AS namespace",
}

func commandResult(rows *column.Batch, err error) (*wire.Relation, error) {
	switch {
	case err != nil:
		return nil, err
	case len(rows.Columns) == 0:
		return &wire.Relation{LocalRelation: &wire.LocalRelation{Schema: `{"type":"struct","fields":[]}`}}, nil
	}
	return localRelation(rows)
}

// bindQuery returns the relation that the client keeps for a query.
func (r *request) bindQuery(command *wire.Relation, q *syntax.Query) (*wire.Relation, error) {
	if _, err := r.queryFields(q); err != nil {
		return nil, err
	}
	q = inlineViews(r, q)
	r.lifetimes.holdFor(command, q)
	return &wire.Relation{SQL: &wire.SQL{Query: syntax.Print(q, syntax.Spark)}}, nil
}

// statementRows runs a statement that is no query, and returns the rows that Spark has for it.
func (r *request) statementRows(statement syntax.Statement) (*column.Batch, error) {
	switch n := statement.(type) {
	case *syntax.Set:
		return r.setBySQL(n.Option.Key, true, n.Option.Value)
	case *syntax.Reset:
		return noResult(r.resetBySQL(n.Key))
	case *syntax.Transaction:
		return nil, wire.Unsupported("transactions in spark.sql", "remove this statement, since each commits by itself")
	case *syntax.Cache:
		return noResult(r.cacheStatement(n, nil))
	case *syntax.CreateView:
		if n.Temporary {
			return noResult(r.createSQLView(n))
		}
	case *syntax.CreateTable:
		return noResult(r.createTable(n))
	case *syntax.Drop:
		return noResult(r.drop(n))
	case *syntax.AlterTable:
		if err := r.checkRename(n); err != nil {
			return nil, err
		}
	case *syntax.Show:
		return r.showStatement(n)
	case *syntax.Explain:
		if n.Query != nil && !n.Analyze {
			plan, err := r.explain(&frames.Frame{Query: n.Query})
			return resultOf([]struct{ Plan string }{{plan}}, err)
		}
	case *syntax.Insert:
		r.throughView(&n.Table, new(syntax.Ident))
	case *syntax.Update:
		r.throughView(&n.Table, &n.Alias)
	case *syntax.Delete:
		r.throughView(&n.Table, &n.Alias)
	case *syntax.Merge:
		r.throughView(&n.Table, &n.Alias)
	}
	rows, err := r.reportedRows(statement)
	if err == nil {
		r.history.noteDefinitions(statement)
	}
	return rows, err
}

// throughView replaces a statement's target by its table, if it is the temporary view of a whole table.
func (r *request) throughView(target *syntax.Name, alias *syntax.Ident) {
	name := *target
	if v := r.views.named[sqltext.NameKey(name)]; v != nil && v.table != nil {
		*target, *alias = v.table, cmp.Or(*alias, name[len(name)-1])
	}
}

// runCommand runs a statement without a result.
func (r *request) runCommand(statement syntax.Statement) error {
	_, err := r.Collect(statement)
	return err
}

var (
	settingReference = regexp.MustCompile(`\$\{(?:(?:spark|sparkconf|hivevar|hiveconf):)?(\S+?)\}`)
	// setStatement is SET, SET key or SET key = any text.
	setStatement = regexp.MustCompile(`(?is)^\s*SET(?:\s+(\w[\w.:-]*)\s*(=\s*([^;]*?))?)?[\s;]*$`)
)

// substituteSettings replaces ${key}. Where Spark would put an empty text for an unknown key, it fails.
func (r *request) substituteSettings(text string) (_ string, err error) {
	if on, _ := r.config.get(substituteSetting); strings.EqualFold(on, "false") {
		return text, nil
	}
	code := syntax.WithoutComments(text, syntax.Spark)
	text = settingReference.ReplaceAllStringFunc(text, func(reference string) string {
		value, ok := r.config.get(settingReference.FindStringSubmatch(reference)[1])
		if !ok && strings.Contains(code, reference) {
			err = wire.Errorf(wire.IllegalArgumentException, "",
				"%.60s names no setting: set it, or set %s to false if it is text", reference, substituteSetting)
		}
		return value
	})
	return text, err
}

// setBySQL is SET. Without a key it lists the settings that were given.
func (r *request) setBySQL(key string, assigns bool, value string) (*column.Batch, error) {
	if assigns {
		if hasAnyPrefix(key, enginePrefixes...) && len(value) > 1 && value[0] == '\'' && value[len(value)-1] == '\'' {
			value = value[1 : len(value)-1] // A script's own setting keeps its quotes, for ${key}.
		}
		warning, err := r.set(key, &value)
		if err != nil {
			return nil, err
		}
		if warning != "" {
			r.server.Log.Warn(warning)
		}
	}
	keys := []string{key}
	if key == "" {
		keys = slices.Sorted(maps.Keys(r.config.given()))
	}
	type setting struct{ Key, Value string }
	var all []setting
	for _, key := range keys {
		value, ok := r.config.get(key)
		if !ok {
			value = "<undefined>"
		} else if secretSetting.MatchString(key) {
			value = "*********(redacted)"
		}
		all = append(all, setting{key, value})
	}
	return resultOf(all, nil)
}

var secretSetting = regexp.MustCompile(`(?i)secret|password|token|(access|account)\.?key`)

// resetBySQL is RESET. Without a key it leaves the settings that a builder has for storage and the JVM.
func (r *request) resetBySQL(key string) error {
	for given := range r.config.given() {
		if given == key || key == "" && (hasAnyPrefix(given, enginePrefixes...) || !hasAnyPrefix(given, "spark.", "fs.")) {
			if _, err := r.set(given, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutDatabaseClauses cuts LOCATION and COMMENT off CREATE DATABASE, with a warning as for the warehouse's folder.
func (r *request) withoutDatabaseClauses(text string) string {
	_, err := syntax.Parse(text, syntax.Spark)
	refused, ok := errors.AsType[*syntax.Error](err)
	if !ok || refused.Code != syntax.Refused {
		return text
	}
	head, err := syntax.Parse(text[:refused.Pos], syntax.Spark)
	if _, isDatabase := head.(*syntax.CreateDatabase); err != nil || !isDatabase {
		return text
	}
	r.server.Log.Warn("the location and the comment of a database are not kept: its tables are in Weir's lake")
	return text[:refused.Pos]
}

// keepHiveOverwrite adds the option that STORED AS implies, because the tree prints as USING.
func keepHiveOverwrite(n *syntax.CreateTable, text string) {
	const option = "partitionOverwriteMode"
	tokens := syntax.Lex(text[:n.Using.From], syntax.Spark) // The last one is the end.
	given := slices.ContainsFunc(n.Options, func(p syntax.Property) bool { return strings.EqualFold(p.Key, option) })
	if len(tokens) > 1 && tokens[len(tokens)-2].Is("AS") && !given && !strings.EqualFold(n.Using.Name, "delta") {
		n.Options = append(n.Options, syntax.Property{Key: option, Value: "dynamic"})
	}
}
