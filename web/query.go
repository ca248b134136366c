package web

import (
	"errors"
	"net/url"
	"reflect"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/weirstream/weir/api"
)

// A parameter is a query parameter, declared by a field of a struct. Its tags are huma's, and lenient, which ignores
// a malformed value.
type parameter struct {
	huma.Param
	field   int
	lenient bool
}

func parametersOf(t reflect.Type) (all []parameter) {
	for f := range t.Fields() {
		schema := huma.SchemaFromField(newRegistry(), f, "")
		p := huma.Param{Name: f.Tag.Get("query"), In: "query", Description: schema.Description, Required: f.Tag.Get("required") == "true", Schema: schema}
		schema.Description, schema.Nullable = "", false
		all = append(all, parameter{p, f.Index[0], f.Tag.Get("lenient") == "true"})
	}
	return all
}

// decodeQuery fills the struct that into points to. An empty value counts as none, and unknown names are ignored.
func decodeQuery(query url.Values, params []parameter, into any) error {
	for _, p := range params {
		given := query.Get(p.Name)
		if given == "" && !p.Required {
			continue
		}
		value, err := p.parse(given)
		if err != nil && p.lenient {
			continue
		}
		if err != nil {
			return api.Errorf(api.InvalidRequest, "the parameter %s=%q is not valid: %w", p.Name, given, err)
		}
		field := reflect.ValueOf(into).Elem().Field(p.field)
		if field.Kind() == reflect.Pointer {
			field.Set(reflect.New(field.Type().Elem()))
			field = field.Elem()
		}
		field.Set(reflect.ValueOf(value).Convert(field.Type()))
	}
	return nil
}

// parse reads a value and checks it against the parameter's schema.
func (p *parameter) parse(given string) (value any, err error) {
	switch p.Schema.Type {
	case huma.TypeString:
		value = given
	case huma.TypeInteger:
		if value, err = strconv.ParseInt(given, 10, 64); err != nil {
			return nil, errors.New("expected a whole number")
		}
	case huma.TypeBoolean:
		if value, err = strconv.ParseBool(given); err != nil {
			return nil, errors.New("expected true or false")
		}
	default:
		panic("web: a query parameter cannot have the type " + p.Schema.Type)
	}
	var result huma.ValidateResult
	huma.Validate(nil, p.Schema, huma.NewPathBuffer(nil, 0), huma.ModeWriteToServer, value, &result)
	if detail, ok := errors.AsType[*huma.ErrorDetail](errors.Join(result.Errors...)); ok {
		return nil, errors.New(detail.Message)
	}
	return value, nil
}
