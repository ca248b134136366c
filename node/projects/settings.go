package projects

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/schedule/alert"
)

// This file combines the connections and alert channels of projects and jobs with those of the cluster. The settings of
// one connection or channel share a key prefix, such as connections.kafka.prod., and form a group.
//
// Invariant: a project or a job can add whole groups, but can never change or extend a group of the cluster. Otherwise
// it could send the cluster's credentials to another server.

// Settings decides which connections and alert channels projects and jobs may have in addition to the cluster's.
// Its fields do not change.
type Settings struct {
	Cluster    map[string]string // the cluster's own settings, in which secrets are references
	Secrets    *secret.Store
	SignedOnly bool // the cluster runs only signed code
	Store      *Store
	Log        *slog.Logger
}

// PutProject stores the next record of a project, if the cluster can use its settings and its alert rules.
func (s *Settings) PutProject(ctx context.Context, p api.Project) (*api.Project, error) {
	own, err := s.Admit(ctx, p.Settings)
	if err != nil {
		return nil, err
	}
	channels, err := s.Channels(own)
	if err != nil {
		return nil, api.Wrap(api.Refused, s.Secrets.HideError(err))
	}
	known := channels.Names()
	for _, rule := range p.Alerts {
		for _, name := range rule.To {
			if !slices.Contains(known, name) {
				return nil, api.Errorf(api.Refused, "an alert goes to the channel %q, which neither the environment %s nor the cluster has: add it under channels in weir.yaml", name, p.Environment)
			}
		}
	}
	return s.Store.Put(ctx, p)
}

// Kafka returns the Kafka connections through which users read topics: those of the cluster and of its projects. A name
// that two projects define differently is left out. Secrets stay unresolved.
func (s *Settings) Kafka(ctx context.Context) map[string]string {
	const kafka = "connections.kafka."
	all, err := s.Store.All(ctx)
	if err != nil { // the cluster's own connections do not depend on the checkpoint store
		s.Log.Warn("the Kafka connections of projects are not known", "err", err)
	}
	settings, ambiguous := map[string]string{}, map[string]bool{}
	for _, p := range all {
		own := control.SettingsUnder(p.Settings, kafka)
		for key := range own {
			group := control.SettingGroup(key)
			other := control.SettingsUnder(settings, group)
			ambiguous[group] = ambiguous[group] || len(other) > 0 && !maps.Equal(other, control.SettingsUnder(own, group))
		}
		maps.Copy(settings, own)
	}
	maps.DeleteFunc(settings, func(key, _ string) bool { return ambiguous[control.SettingGroup(key)] })
	return control.MergeSettings(settings, control.SettingsUnder(s.Cluster, kafka))
}

// additions returns the given settings whose groups the cluster does not have, or nil if there are none. It refuses a
// key outside any group, and one that would change a group of the cluster.
func (s *Settings) additions(given map[string]string) (own map[string]string, err error) {
	cluster, taken := s.Cluster, map[string]bool{}
	for key := range cluster {
		taken[control.SettingGroup(key)] = true
	}
	for _, key := range slices.Sorted(maps.Keys(given)) {
		group := control.SettingGroup(key)
		value, has := cluster[key]
		switch {
		case group == "":
			return nil, api.Errorf(api.Refused, "the setting %.200q belongs to no connection or alert channel: want connections.KIND.NAME.PROPERTY or alerts.CHANNEL.KIND", key)
		case taken[group] && (!has || value != given[key]):
			return nil, api.Errorf(api.Refused, "the setting %s would change %s, which the cluster has: use the cluster's by leaving yours out, or give yours another name", key, strings.TrimSuffix(group, "."))
		case taken[group]:
			// The setting repeats the cluster's own value.
		case own == nil:
			own = map[string]string{key: given[key]}
		default:
			own[key] = given[key]
		}
	}
	return own, nil
}

// Admit returns the settings that given adds to the cluster's, if the caller of ctx may add them.
//
// A connection or a channel can send any secret of the cluster to any server, which would bypass the rule that only
// signed code runs. So in such a cluster only an admin may introduce one. Other users may then repeat it unchanged.
func (s *Settings) Admit(ctx context.Context, given map[string]string) (map[string]string, error) {
	own, err := s.additions(given)
	who, known := token.CallerOf(ctx)
	if err != nil || own == nil || !s.SignedOnly || !known || who.Role.Allows(token.Admin) {
		return own, err
	}
	all, err := s.Store.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(own)) {
		group := control.SettingGroup(key)
		if !slices.ContainsFunc(all, func(p *api.Project) bool {
			return maps.Equal(control.SettingsUnder(p.Settings, group), control.SettingsUnder(own, group))
		}) {
			return nil, api.Errorf(api.Forbidden, "this cluster runs only signed code, so only an admin can add or change %s: run weir apply once with an admin's token", strings.TrimSuffix(group, "."))
		}
	}
	return own, nil
}

// Revealed returns the cluster's settings merged with own, with secrets resolved.
func (s *Settings) Revealed(own map[string]string) (map[string]string, error) {
	return s.Secrets.RevealAll(control.MergeSettings(s.Cluster, own))
}

// Channels returns the alert channels of the cluster and of a project with some settings.
func (s *Settings) Channels(own map[string]string) (*alert.Channels, error) {
	settings, err := s.Secrets.RevealAll(control.SettingsUnder(control.MergeSettings(s.Cluster, own), "alerts."))
	if err != nil {
		return nil, err
	}
	return alert.New(settings)
}

// ChannelsOfDAG returns the alert channels of the cluster and of the project that owns a DAG.
func (s *Settings) ChannelsOfDAG(ctx context.Context, dag string) (*alert.Channels, error) {
	own, err := s.Store.SettingsOfDAG(ctx, dag)
	if err != nil {
		return nil, err
	}
	return s.Channels(own)
}

// ConnectionsOfDAG returns the connections of the project that owns a DAG. The map is not nil.
func (s *Settings) ConnectionsOfDAG(ctx context.Context, dag string) (map[string]string, error) {
	own, err := s.Store.SettingsOfDAG(ctx, dag)
	return control.SettingsUnder(own, "connections."), err
}

// AdmitForJob is Admit for the connections among the settings.
func (s *Settings) AdmitForJob(ctx context.Context, given map[string]string) (map[string]string, error) {
	return s.Admit(ctx, withoutChannels(given))
}

// Differ reports whether the settings of a request would change the connections that a job has.
func (s *Settings) Differ(given, has map[string]string) bool {
	own, err := s.additions(withoutChannels(given))
	return given != nil && (err != nil || !maps.Equal(own, has))
}

// withoutChannels removes the alert channels, which a job does not use, so that a job can be given all settings of its
// project.
func withoutChannels(settings map[string]string) map[string]string {
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, func(key, _ string) bool { return strings.HasPrefix(control.SettingGroup(key), "alerts.") })
	return settings
}
