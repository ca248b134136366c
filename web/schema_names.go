package web

import (
	"path"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/weirstream/weir/internal/model"
)

// modelSchemas has the released OpenAPI names of the types of package model. Generated clients depend on them.
var modelSchemas = map[reflect.Type]string{
	reflect.TypeFor[model.Backfill]():          "BookBackfill",
	reflect.TypeFor[model.Try]():               "BookTry",
	reflect.TypeFor[model.CheckpointOptions](): "CheckpointOptions",
	reflect.TypeFor[model.Ref]():               "CheckpointRef",
	reflect.TypeFor[model.CheckpointStat]():    "CheckpointStat",
	reflect.TypeFor[model.EpochRecord]():       "FsmEpochRecord",
	reflect.TypeFor[model.Handover]():          "FsmHandover",
	reflect.TypeFor[model.JobOptions]():        "FsmOptions",
	reflect.TypeFor[model.Restart]():           "FsmRestart",
	reflect.TypeFor[model.Resumed]():           "FsmResumed",
	reflect.TypeFor[model.Skip]():              "FsmSkip",
	reflect.TypeFor[model.Fate]():              "JobFate",
	reflect.TypeFor[model.Share]():             "JobShare",
	reflect.TypeFor[model.Condition]():         "JobmanagerCondition",
	reflect.TypeFor[model.EdgeInfo]():          "JobmanagerEdgeInfo",
	reflect.TypeFor[model.Failure]():           "JobmanagerFailure",
	reflect.TypeFor[model.Histogram]():         "JobmanagerHistogram",
	reflect.TypeFor[model.Info]():              "JobmanagerInfo",
	reflect.TypeFor[model.NodeFate]():          "JobmanagerNodeFate",
	reflect.TypeFor[model.OperatorInfo]():      "JobmanagerOperatorInfo",
	reflect.TypeFor[model.Preview]():           "JobmanagerPreview",
	reflect.TypeFor[model.Reader]():            "JobmanagerReader",
	reflect.TypeFor[model.Refusal]():           "JobmanagerRefusal",
	reflect.TypeFor[model.ReplayInfo]():        "JobmanagerReplayInfo",
	reflect.TypeFor[model.ReplayRequest]():     "JobmanagerReplayRequest",
	reflect.TypeFor[model.Request]():           "JobmanagerRequest",
	reflect.TypeFor[model.SkipAnswer]():        "JobmanagerSkipAnswer",
	reflect.TypeFor[model.SkipRequest]():       "JobmanagerSkipRequest",
}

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
	case modelSchemas[t] != "":
		return modelSchemas[t]
	case pkg == "dagdef":
		return "Schedule" + name
	}
	return strings.ToUpper(pkg[:1]) + pkg[1:] + name
}
