package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/validation"
)

var described = sync.OnceValue(func() *huma.OpenAPI { return describe(new(server).operations()) })

func describedOperation(op *operation) *huma.Operation {
	method, path := op.methodAndPath()
	item := described().Paths[path]
	if item == nil {
		return nil
	}
	return map[string]*huma.Operation{"GET": item.Get, "POST": item.Post, "PUT": item.Put, "PATCH": item.Patch, "DELETE": item.Delete}[method]
}

// faultsOfResponse compares a response with the description of its operation.
func faultsOfResponse(op *operation, status int, mediaType string, body []byte) []error {
	o := describedOperation(op)
	if o == nil {
		return nil
	}
	mediaType, _, _ = strings.Cut(mediaType, ";")
	response := o.Responses[strconv.Itoa(status)]
	if response == nil || response.Content[mediaType] == nil {
		return []error{fmt.Errorf("status %d with %s is not described", status, mediaType)}
	}
	if mediaType != jsonText {
		return nil
	}
	var v object
	if err := json.Unmarshal(body, &v); err != nil {
		return []error{err}
	}
	if codes, isError := response.Extensions["x-codes"].([]string); isError && !slices.Contains(codes, fmt.Sprint(v["code"])) {
		return []error{fmt.Errorf("the code %v is not described", v["code"])}
	}
	var result huma.ValidateResult
	huma.Validate(described().Components.Schemas, response.Content[mediaType].Schema, huma.NewPathBuffer(nil, 0), huma.ModeReadFromServer, v, &result)
	return slices.DeleteFunc(result.Errors, func(err error) bool { // huma wrongly refuses the base64 of no bytes
		fault, ok := errors.AsType[*huma.ErrorDetail](err)
		return ok && fault.Value == "" && fault.Message == validation.MsgExpectedBase64String
	})
}

func checkResponse(t *testing.T, op *operation, w *httptest.ResponseRecorder) {
	t.Helper()
	if faults := faultsOfResponse(op, w.Code, w.Header().Get("Content-Type"), w.Body.Bytes()); len(faults) > 0 {
		t.Errorf("%s: %.500v in %.300s", op.route, faults, w.Body)
	}
}

func TestResponsesThatBreakTheirSchemaAreNoticed(t *testing.T) {
	op := &operation{route: "GET /pools"}
	for body, valid := range map[string]bool{`{"pools":{"a":1}}`: true, `{"pools":{"a":"1"}}`: false, `{}`: false, `{"pools":{},"new":1}`: false} {
		if faults := faultsOfResponse(op, 200, jsonText, []byte(body)); (len(faults) == 0) != valid {
			t.Errorf("%s: %v", body, faults)
		}
	}
}

func TestFieldsOfOneNameInGoAreBothDescribed(t *testing.T) {
	type Inner struct {
		Size int `json:"inner_size"`
	}
	type Outer struct {
		Inner
		Size int `json:"size"`
	}
	doc := describe([]operation{{name: "Get", route: "GET /x", handler: plain(func(*http.Request) (Outer, error) { return Outer{}, nil })}})
	if got := doc.Components.Schemas.Map()["Outer"].Properties; got["inner_size"] == nil || got["size"] == nil {
		t.Errorf("the properties are %v", got)
	}
}

func TestAWholeBodyLeavesTheFieldsOfResponsesRequired(t *testing.T) {
	if got := described().Components.Schemas.Map()["ProjectCost"].Required; !slices.Contains(got, "total") {
		t.Errorf("the required fields are %v", got)
	}
}

func TestEveryOperationHasSchemas(t *testing.T) {
	typed := func(content map[string]*huma.MediaType) bool {
		for _, media := range content {
			schema := media.Schema
			if schema != nil && schema.Ref != "" {
				schema = described().Components.Schemas.SchemaFromRef(schema.Ref)
			}
			if schema == nil || schema.Type == "" || schema.Type == huma.TypeObject && len(schema.Properties) == 0 && schema.AdditionalProperties != false {
				return false
			}
		}
		return len(content) > 0
	}
	for _, op := range new(server).operations() {
		o := describedOperation(&op)
		if o == nil {
			if op.route != "GET /{$}" && op.route != "GET /assets/{file}" && op.route != "GET /openapi.json" {
				t.Errorf("%s is not described", op.route)
			}
			continue
		}
		if o.Summary == "" || o.Responses["200"] == nil || o.Responses["500"] == nil {
			t.Errorf("%s lacks its summary, its response or its errors", op.route)
		}
		for status, response := range o.Responses {
			if !typed(response.Content) {
				t.Errorf("%s has no schema for status %s", op.route, status)
			}
		}
		if (o.RequestBody != nil) != (op.body != nil) || op.body != nil && !typed(o.RequestBody.Content) {
			t.Errorf("%s has no schema for its body", op.route)
		}
		if want := strings.Count(op.route, "{") + len(op.query); len(o.Parameters) != want || slices.ContainsFunc(o.Parameters, func(p *huma.Param) bool { return p.Name == "" || p.Schema.Type == "" }) {
			t.Errorf("%s does not have %d parameters with names and schemas", op.route, want)
		}
	}
}

// The client's method of each operation reaches its route, sends its body's type and returns its response's type.
func TestClientHasEveryOperation(t *testing.T) {
	var reached string
	var sent []byte
	var mux http.ServeMux
	operations := slices.DeleteFunc(new(server).operations(), func(op operation) bool { return op.name == "" })
	for _, op := range operations {
		mux.HandleFunc(op.route, func(w http.ResponseWriter, r *http.Request) {
			reached = op.name
			sent, _ = io.ReadAll(r.Body) // it is in memory
			fmt.Fprint(w, "{}")
		})
	}
	client := reflect.ValueOf(Client(&mux))
	for _, op := range operations {
		method := client.MethodByName(op.name)
		if op.name == "ClearRun" { // its method was released without a result
			method = client.MethodByName("ClearTasks")
		}
		if !method.IsValid() {
			t.Errorf("api.Client has no method %s", op.name)
			continue
		}
		var args []reflect.Value
		for in := range method.Type().Ins() {
			args = append(args, sampleArgument(t.Context(), in))
		}
		results := method.Call(args)
		if err := results[len(results)-1]; !err.IsNil() || reached != op.name {
			t.Errorf("%s reached %s: %v", op.name, reached, err)
		}
		if (len(sent) > 0) != (op.body != nil) || op.body != nil && args[len(args)-1].Type() != op.body && op.body.Kind() != reflect.Interface {
			t.Errorf("%s sends %q, and the operation takes %v", op.name, sent, op.body)
		}
		returns := reflect.TypeFor[empty]()
		if len(results) == 2 {
			returns = results[0].Type()
		}
		if op.out != returns && op.out != reflect.PointerTo(returns) {
			t.Errorf("%s returns %v, and the operation %v", op.name, returns, op.out)
		}
	}
}

func sampleArgument(ctx context.Context, t reflect.Type) reflect.Value {
	switch {
	case t == reflect.TypeFor[context.Context]():
		return reflect.ValueOf(ctx)
	case t == reflect.TypeFor[io.Reader]():
		return reflect.ValueOf(strings.NewReader("a pack"))
	case t.Kind() == reflect.String:
		return reflect.ValueOf("a/b ?#")
	case t.Kind() == reflect.Struct:
		return reflect.Zero(t)
	}
	return reflect.ValueOf(7).Convert(t)
}
