package web

import (
	"net/http"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
)

func flowComponents(*http.Request) (all api.FlowComponents, err error) {
	connectors := builtin.Connectors()
	for _, s := range connectors.Sources() {
		all.Sources = append(all.Sources, componentOf(s.Name, "reads "+s.Doc, flowjob.Block, flowjob.SourceSettings(s)))
	}
	for _, s := range flowjob.Steps() {
		c := componentOf(s.Name, s.Doc, s.Type, s.Settings)
		c.NeedsName, c.SharedOnly = s.State, s.SharedOnly()
		all.Steps = append(all.Steps, c)
	}
	for _, s := range connectors.Sinks() {
		all.Sinks = append(all.Sinks, componentOf(s.Name, "writes "+s.Doc, flowjob.Block, s.Offered()))
	}
	return all, nil
}

func componentOf(name, doc string, kind flowjob.Type, settings []flowjob.Setting) api.FlowComponent {
	c := api.FlowComponent{Name: name, Doc: doc, Type: kind.String(), Options: optionsOf(settings), Synonyms: flowjob.Synonyms(name)}
	if short := flowjob.Short(settings); short != "fields" { // a mapping cannot stand alone, because it is taken for the block
		c.Short = short
	}
	return c
}

func optionsOf(settings []flowjob.Setting) (all []api.Option) {
	for _, s := range settings {
		if s.Type == flowjob.Block && s.Options == nil { // its names are the user's
			s.Type = spec.Map
		}
		all = append(all, api.Option{
			Name: s.Name, Type: s.Type.String(), Doc: s.Doc, Default: s.Default, Choices: s.Choices, Options: optionsOf(s.Options),
			Required: s.Required, Unless: s.Unless, Secret: s.Secret, Dataset: string(s.Dataset),
		})
	}
	return all
}
