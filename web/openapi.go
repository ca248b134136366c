package web

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
)

// describe returns the OpenAPI description of operations.
func describe(operations []operation) *huma.OpenAPI {
	types := newRegistry()
	doc := &huma.OpenAPI{
		OpenAPI: "3.1.0",
		Info: &huma.Info{Title: "Weir", Version: "1", Description: "A cluster with a secret requires a token whose role is x-role or a " +
			"higher one: viewer, operator, submitter, admin. An analyst is a viewer who may also call the operations whose " +
			"x-role is analyst, as operators may. The audit log records the operations with x-audited."},
		Servers:    []*huma.Server{{URL: "/"}, {URL: "/v1"}},
		Components: &huma.Components{Schemas: types, SecuritySchemes: map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer"}}},
	}
	operations = slices.DeleteFunc(slices.Clone(operations), func(op operation) bool { return op.name == "" })
	// Requests come first, so that the registry has only their types when their fields are made optional.
	for _, op := range operations {
		if !op.wholeBody {
			op.requestBody(types)
		}
	}
	forEachField(types, func(object *huma.Schema, name string, f reflect.StructField) {
		if f.Tag.Get("required") != "true" {
			object.Required = slices.DeleteFunc(object.Required, func(n string) bool { return n == name })
		}
	})
	for _, op := range operations {
		described := op.describe(types)
		described.RequestBody = op.requestBody(types)
		doc.AddOperation(described)
	}
	addShadowed(types)
	forEachField(types, allowNull)
	for _, schema := range types.Map() {
		schema.PrecomputeMessages()
	}
	return doc
}

// schemaPrefix begins each reference to a schema.
const schemaPrefix = "#/components/schemas/"

// jsonFields returns the fields of a struct that encoding/json writes, by their names there.
func jsonFields(t reflect.Type) map[string]reflect.StructField {
	all, own := map[string]reflect.StructField{}, map[string]reflect.StructField{}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "" && f.Type.Kind() == reflect.Struct:
			maps.Copy(all, jsonFields(f.Type))
		case f.IsExported() && name != "-":
			own[cmp.Or(name, f.Name)] = f
		}
	}
	maps.Copy(all, own)
	return all
}

// addShadowed adds the fields of embedded structs that huma leaves out because an outer field has the same name in Go.
// encoding/json goes by the names in JSON.
func addShadowed(types huma.Registry) {
	for typeName, object := range maps.Clone(types.Map()) {
		for name, f := range jsonFields(types.TypeFromRef(schemaPrefix + typeName)) {
			if object.Properties[name] == nil {
				object.Properties[name] = huma.SchemaFromField(types, f, typeName+f.Name)
			}
		}
	}
}

// forEachField calls visit with each property of the registry's objects.
func forEachField(types huma.Registry, visit func(object *huma.Schema, name string, f reflect.StructField)) {
	for typeName, object := range types.Map() {
		for name, f := range jsonFields(types.TypeFromRef(schemaPrefix + typeName)) {
			visit(object, name, f)
		}
	}
}

// allowNull makes a property agree with encoding/json, which writes null for any nil that it does not omit. huma
// assumes null for all lists, and for no map, byte string or object.
func allowNull(object *huma.Schema, name string, f reflect.StructField) {
	property, kind, tag := object.Properties[name], f.Type.Kind(), f.Tag.Get("json")
	switch {
	case strings.Contains(tag, ",omitempty") || strings.Contains(tag, ",omitzero"):
		property.Nullable = false
	case f.Tag.Get("nullable") == "false":
	case kind == reflect.Pointer && property.Ref != "":
		object.Properties[name] = &huma.Schema{Description: property.Description, AnyOf: []*huma.Schema{{Ref: property.Ref}, {Type: "null"}}}
	case (kind == reflect.Map || kind == reflect.Slice) && property.Type != "":
		property.Nullable = true
	}
}

func (op *operation) requestBody(types huma.Registry) *huma.RequestBody {
	if op.body == nil {
		return nil
	}
	body := &huma.RequestBody{Required: !op.bodyOptional, Description: fmt.Sprintf("At most %d MiB.", cmp.Or(op.maxBytes, maxBodyBytes)>>20)}
	if op.body == reflect.TypeFor[io.Reader]() {
		body.Content = content("application/octet-stream", &huma.Schema{Type: huma.TypeString, Format: "binary"})
	} else {
		body.Content = content(jsonText, types.Schema(op.body, true, ""))
	}
	return body
}

func content(mediaType string, schema *huma.Schema) map[string]*huma.MediaType {
	return map[string]*huma.MediaType{mediaType: {Schema: schema}}
}

func (op *operation) describe(types huma.Registry) *huma.Operation {
	method, route := op.methodAndPath()
	o := &huma.Operation{OperationID: op.name, Method: method, Path: route, Summary: op.summary, Parameters: pathParameters(route),
		Responses:  op.errorResponses(types),
		Extensions: map[string]any{"x-audited": op.audited()},
	}
	if op.role != token.Anyone {
		o.Security, o.Extensions["x-role"] = []map[string][]string{{"token": {}}}, op.role
	}
	for _, p := range op.query {
		o.Parameters = append(o.Parameters, &p.Param)
	}
	ok := &huma.Response{Description: "Success."}
	switch op.out {
	case reflect.TypeFor[*api.ChangeStream]():
		ok = changesResponse(types)
	case reflect.TypeFor[*api.QueryStream]():
		ok = eventsResponse[api.QueryEvent](types, "A comment is a heartbeat. The query ends when the client disconnects.", "The event.", nil)
	case reflect.TypeFor[api.Log]():
		header := func(doc string) *huma.Param {
			return &huma.Param{Description: doc, Schema: &huma.Schema{Type: huma.TypeString}}
		}
		ok.Headers = map[string]*huma.Param{
			api.LogJobHeader:     header("The job's id. The log of a task has none."),
			api.LogAfterHeader:   header("The parameter after for the lines that follow."),
			api.LogOverHeader:    header("true if the job or the task has ended."),
			api.LogWarningHeader: header("Once for each node whose lines may be missing."),
		}
		fallthrough
	case reflect.TypeFor[string]():
		ok.Content = content("text/plain", &huma.Schema{Type: huma.TypeString})
	default:
		ok.Content = content(jsonText, types.Schema(op.out, true, ""))
	}
	o.Responses["200"] = ok
	return o
}

// errorResponses returns one response for each status of the operation's errors. x-codes lists its codes.
func (op *operation) errorResponses(types huma.Registry) map[string]*huma.Response {
	byStatus := map[int][]string{}
	for _, code := range op.codes() {
		byStatus[code.Status()] = append(byStatus[code.Status()], string(code))
	}
	all := map[string]*huma.Response{}
	for status, codes := range byStatus {
		r := &huma.Response{Description: "An error with the code " + strings.Join(codes, " or ") + ".", Extensions: map[string]any{"x-codes": codes},
			Content: content(jsonText, types.Schema(reflect.TypeFor[api.ErrorBody](), true, ""))}
		if status == http.StatusServiceUnavailable && op.textFail != "" {
			r.Description += " Or, as text: " + op.textFail + "."
			r.Content["text/plain"] = &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeString}}
		}
		all[strconv.Itoa(status)] = r
	}
	return all
}

var wildcard = regexp.MustCompile(`([a-z]+/)?\{([a-z]+)\}`)

// pathDocs describes the path parameters whose names do not say enough, by name or as they follow a segment.
var pathDocs = map[string]string{
	"jobs/{id}":         "A job's id, or a pipeline's name for its newest job.",
	"taskmanagers/{id}": "A task manager's id or name.",
	"jobmanagers/{id}":  "A job manager's id or address.",
	"run":               "A run's id, the day of its data interval, or the word last.",
	"request":           "The request-id of an earlier response.",
	"connection":        "The name of a Kafka connection in the cluster's settings, such as default.",
	"erasure":           "The id of an erasure.",
	"revision":          "A revision of the project that the apply has written. A report names the first.",
	"epoch":             "The number of a savepoint.",
	"from":              "The operator that sends the rows.",
	"to":                "The operator that receives the rows.",
}

func pathParameters(route string) (all []*huma.Param) {
	for _, m := range wildcard.FindAllStringSubmatch(route, -1) {
		schema := &huma.Schema{Type: huma.TypeString, MinLength: new(1)}
		if m[2] == "epoch" {
			schema = &huma.Schema{Type: huma.TypeInteger, Format: "int64", Minimum: new(1.0)}
		}
		all = append(all, &huma.Param{Name: m[2], In: "path", Required: true, Description: cmp.Or(pathDocs[m[0]], pathDocs[m[2]]), Schema: schema})
	}
	return all
}
