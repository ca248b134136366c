package deltalake

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// ParseColumns reads columns as SQL's CREATE TABLE declares them, each text one or more
// separated by commas: "id long not null, tags array<string> comment 'words'". A text
// that begins with a brace is a whole schema in Delta's JSON.
func ParseColumns(specs ...string) (*Schema, error) {
	s := &Schema{}
	for _, spec := range specs {
		if strings.HasPrefix(strings.TrimSpace(spec), "{") {
			if err := json.Unmarshal([]byte(spec), s); err != nil {
				return nil, fmt.Errorf("columns are no schema in Delta's JSON: %w", err)
			}
			return s, nil
		}
		defs, err := syntax.ParseColumns(spec, syntax.DuckDB)
		if err != nil {
			return nil, fmt.Errorf("columns %.200q: %w; write them as in 'id long not null, tags array<string>'", spec, err)
		}
		part, err := DeclaredSchema(defs, spec)
		if err != nil {
			return nil, err
		}
		s.Fields = append(s.Fields, part.Fields...)
	}
	if len(s.Fields) == 0 {
		return nil, errors.New("no columns are named: write them as in 'id long, name string'")
	}
	return s, nil
}

// DeclaredSchema returns the schema that column definitions declare. text is what they were parsed from, in DuckDB's
// dialect. Defaults and generation expressions are stored as they stand there, and must be valid in Spark's.
// Errors wrap a *syntax.Error with a position in text.
func DeclaredSchema(defs []*syntax.ColumnDef, text string) (*Schema, error) {
	s := &Schema{Fields: make([]Field, len(defs))}
	for i, def := range defs {
		t, err := expr.TypeOf(def.Type)
		if err != nil {
			return nil, columnError(def, def.Type, err)
		}
		s.Fields[i] = Field{Name: def.Name.Name, Type: t, Nullable: !def.NotNull}
		if err := annotate(&s.Fields[i], def, text); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// columnError names the column that an error is about, and moves the error to a part of its definition.
func columnError(def *syntax.ColumnDef, at syntax.Node, err error) error {
	e := syntax.Error{Code: expr.Unsupported, Message: err.Error()}
	if cause, ok := errors.AsType[*syntax.Error](err); ok {
		e = syntax.Error{Code: cause.Code, Name: cause.Name, Message: cause.Message}
	}
	e.Pos, e.Message = at.Pos().From, fmt.Sprintf("column %q: %s", def.Name.Name, e.Message)
	return &e
}

// textLimit is where Spark keeps the type varchar(10) or char(10) of a column, which is string to Delta.
const textLimit = "__CHAR_VARCHAR_TYPE_STRING"

// boundedText returns varchar(n) or char(n) if t declares a text with a greatest length, and otherwise "".
func boundedText(t *syntax.Type) string {
	switch {
	case t.Args == nil || !strings.Contains(t.Name, "char"):
		return ""
	case strings.Contains(t.Name, "var"):
		return "varchar(" + t.Args[0] + ")"
	}
	return "char(" + t.Args[0] + ")"
}

// annotate adds the metadata that a definition declares to its field, and to the fields within it.
func annotate(f *Field, def *syntax.ColumnDef, text string) error {
	if id := def.Identity; id != nil && id.Always {
		f.Metadata = Identity(f.Name, id.Start, id.Step).Metadata
	} else if id != nil {
		f.Metadata = IdentityByDefault(f.Name, id.Start, id.Step).Metadata
	}
	notes := map[string]string{}
	if bounded := boundedText(def.Type); bounded != "" {
		notes[textLimit] = bounded
	}
	if def.Comment != nil {
		notes["comment"] = def.Comment.Value
	}
	for _, formula := range []struct {
		key string
		x   syntax.Expr
	}{{"CURRENT_DEFAULT", def.Default}, {"delta.generationExpression", def.Generated}} {
		if formula.x == nil {
			continue
		}
		notes[formula.key] = syntax.WithoutComments(formula.x.Pos().Of(text), syntax.DuckDB)
		if _, err := dialect.ParseRule(notes[formula.key]); err != nil {
			return columnError(def, formula.x, err)
		}
	}
	for key, note := range notes {
		raw, err := json.Marshal(note)
		if err != nil {
			return err
		}
		if f.Metadata == nil {
			f.Metadata = map[string]json.RawMessage{}
		}
		f.Metadata[key] = raw
	}
	return annotateWithin(f.Type, def.Type, def, text)
}

// annotateWithin annotates the fields of the structs within a column's type t, which was made of declared.
func annotateWithin(t *Type, declared *syntax.Type, column *syntax.ColumnDef, text string) error {
	if bounded := boundedText(declared); bounded != "" && declared != column.Type {
		return columnError(column, declared, fmt.Errorf("within other types texts have no greatest length: write string instead of %s", bounded))
	}
	for i, def := range declared.Fields {
		if err := annotate(&t.Fields[i], def, text); err != nil {
			return err
		}
	}
	if declared.Key != nil {
		if err := annotateWithin(t.Key, declared.Key, column, text); err != nil {
			return err
		}
	}
	if declared.Elem == nil {
		return nil
	}
	return annotateWithin(t.Elem, declared.Elem, column, text)
}
