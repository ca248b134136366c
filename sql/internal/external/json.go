package external

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/sql/internal/coldef"
)

// planJSON finds the fields of JSON files.
func (src *FileSource) planJSON(
	ctx context.Context, p *textPlan, files []textFile, partitions []deltalake.Field,
) error {
	p.options.JSON = textfile.BySample
	sample := &infer.Sample{Dialect: infer.Spark}
	for i := range files {
		err := files[i].scan(p.options, func(scan *textfile.Scanner) error {
			return scan.Each(ctx, func(object []byte) error {
				if sample.Add(object, nil) == nil {
					return nil
				}
				return sample.Add(replaceNonFinite(object, "0.0"), nil)
			})
		})
		if err != nil {
			return err
		}
	}
	found, known := without(sample.Fields(), partitions), src.Columns
	if src.Target != nil && !src.ByPosition {
		known = src.Target
	}
	for i, f := range found {
		if (src.detects || src.Target != nil && !src.Evolves) && column.FieldIndex(known, f.Name) < 0 {
			found[i].Name = spelledAsIn(known, f.Name, coldef.Names(found))
		}
	}
	p.fields = parsedAs(deltalake.StructOf(found...), deltalake.StructOf(known...)).Fields
	if len(found) == 0 {
		p.fields = without(known, partitions)
	}
	if len(p.fields) == 0 {
		return errors.New("the JSON files have no object with a field: declare the columns")
	}
	p.setJSONReader(src.Columns != nil)
	return nil
}

// jsonQuery returns the query for the files of a JSON table.
func (h *hiveTable) jsonQuery(ctx context.Context, files []textFile) (string, error) {
	p := &textPlan{fields: h.fileFields(), rules: csvcodec.Rules{Parser: h.e.sparkValues()}}
	p.options.JSON, p.options.Encoding = textfile.BySample, optionOf(h.Options(), "encoding")
	p.setJSONReader(true)
	d, err := h.e.decode(ctx, files, h.keys, []any{h.Options(), p.fields}, func() (*textPlan, error) { return p, nil })
	if err != nil {
		return "", err
	}
	return d.query(), nil
}

// setJSONReader makes the plan read objects into its fields, which are declared or inferred.
func (p *textPlan) setJSONReader(declared bool) {
	p.reader = func(int, *textfile.Form, csvcodec.Rules) intake.ReadFunc {
		x := jsoncodec.NewRowReader(deltalake.NewSchema(p.fields...), slices.Repeat([]bool{true}, len(p.fields)))
		x.ObjectsAsText, x.Values = true, p.rules.Parser
		x.Unknown = func(name string, fields []deltalake.Field) error {
			if at := column.FieldIndex(fields, name); at >= 0 && !declared {
				return fmt.Errorf("the names %q and %q differ only in letter case: rename one", fields[at].Name, name)
			}
			return nil
		}
		return func(object []byte, to *deltalake.Batch) error {
			if x.Read(object, to) == nil {
				return nil
			}
			return x.Read(replaceNonFinite(object, `"$0"`), to)
		}
	}
}

var stringOrNonFinite = regexp.MustCompile(`"(\\.|[^"\\])*"|NaN|-?Infinity`)

// replaceNonFinite replaces NaN and Infinity, which are not JSON, but which Python writes and Spark reads.
func replaceNonFinite(object []byte, template string) []byte {
	return stringOrNonFinite.ReplaceAllFunc(object, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return stringOrNonFinite.ReplaceAll(token, []byte(template))
	})
}

// parsedAs returns the type in which JSON values lose nothing on their way to a column.
func parsedAs(found, wanted *deltalake.Type) *deltalake.Type {
	switch {
	case found.Kind == deltalake.KindList && wanted.Kind == found.Kind:
		return deltalake.ListOf(parsedAs(found.Elem, wanted.Elem))
	case found.Kind == deltalake.KindStruct && wanted.Kind == found.Kind && !wanted.IsVariant():
		fields := slices.Clone(found.Fields)
		for i, f := range fields {
			if at := column.FieldIndex(wanted.Fields, f.Name); at >= 0 {
				fields[i].Type = parsedAs(f.Type, wanted.Fields[at].Type)
			}
		}
		return deltalake.StructOf(fields...)
	case found.Kind == deltalake.KindString && wanted.IsInterval():
		return found
	}
	return wanted
}
