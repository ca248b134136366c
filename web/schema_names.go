package web

import (
	"path"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"
)

func newRegistry() huma.Registry { return huma.NewMapRegistry(schemaPrefix, schemaName) }

// schemaName names the types of package api as they are called there, and others with a prefix for their package.
func schemaName(t reflect.Type, hint string) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	name, pkg := huma.DefaultSchemaNamer(t, hint), path.Base(t.PkgPath())
	switch {
	case t.Name() == "" || pkg == "api" || pkg == "web":
		return name
	case pkg == "dagdef":
		return "Schedule" + name
	}
	return strings.ToUpper(pkg[:1]) + pkg[1:] + name
}
