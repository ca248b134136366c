package node

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/schedule/alert"
)

// Projects returns the records of the cluster's projects. New ones go through PutProject.
func (c *Cluster) Projects() *projects.Store { return c.projects }

// PutProject stores the next record of a project, if the cluster can use its settings and its alert rules.
func (c *Cluster) PutProject(ctx context.Context, p api.Project) (*api.Project, error) {
	own, err := ownSettings{c}.admit(ctx, p.Settings)
	if err != nil {
		return nil, err
	}
	channels, err := ownSettings{c}.channels(own)
	if err != nil {
		return nil, api.Wrap(api.Refused, c.opts.Secrets.HideError(err))
	}
	known := channels.Names()
	for _, rule := range p.Alerts {
		for _, name := range rule.To {
			if !slices.Contains(known, name) {
				return nil, api.Errorf(api.Refused, "an alert goes to the channel %q, which neither the environment %s nor the cluster has: add it under channels in weir.yaml", name, p.Environment)
			}
		}
	}
	return c.projects.Put(ctx, p)
}

// SettingsWith returns the cluster's settings with the connections that a request brings, if its caller may use those.
// Secrets remain references.
func (c *Cluster) SettingsWith(ctx context.Context, given map[string]string) (map[string]string, error) {
	own, err := ownSettings{c}.admit(ctx, given)
	return control.MergeSettings(c.opts.Settings, own), err
}

// KafkaSettings returns the Kafka connections through which people read topics: those of the cluster, and those of its
// projects unless two define one name differently. Secrets remain references.
func (c *Cluster) KafkaSettings(ctx context.Context) map[string]string {
	const kafka = "connections.kafka."
	all, err := c.projects.All(ctx)
	if err != nil { // the cluster's own connections do not depend on the checkpoint store
		c.opts.Log.Warn("the Kafka connections of projects are not known", "err", err)
	}
	settings, ambiguous := map[string]string{}, map[string]bool{}
	for _, p := range all {
		own := withPrefix(p.Settings, kafka)
		for key := range own {
			group := control.SettingGroup(key)
			other := withPrefix(settings, group)
			ambiguous[group] = ambiguous[group] || len(other) > 0 && !maps.Equal(other, withPrefix(own, group))
		}
		maps.Copy(settings, own)
	}
	maps.DeleteFunc(settings, func(key, _ string) bool { return ambiguous[control.SettingGroup(key)] })
	return control.MergeSettings(settings, withPrefix(c.opts.Settings, kafka))
}

// ownSettings decides about the connections and alert channels that projects and jobs have beside the cluster's.
type ownSettings struct{ c *Cluster }

// added returns the settings of those connections and channels that the cluster does not have, or nil for none. It
// refuses other keys, and any that would change a connection or a channel of the cluster.
func (o ownSettings) added(given map[string]string) (own map[string]string, err error) {
	cluster, taken := o.c.opts.Settings, map[string]bool{}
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
		case own == nil:
			own = map[string]string{key: given[key]}
		default:
			own[key] = given[key]
		}
	}
	return own, nil
}

// admit is added for the caller of ctx. A setting can send any secret of the cluster to any server. Where code must be
// signed to do that, it takes an admin to introduce a connection or a channel, and others may then repeat it.
func (o ownSettings) admit(ctx context.Context, given map[string]string) (map[string]string, error) {
	own, err := o.added(given)
	who, known := token.CallerOf(ctx)
	if err != nil || own == nil || len(o.c.opts.Signers) == 0 || !known || who.Role.Allows(token.Admin) {
		return own, err
	}
	all, err := o.c.projects.All(ctx)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(own)) {
		group := control.SettingGroup(key)
		if !slices.ContainsFunc(all, func(p *api.Project) bool { return maps.Equal(withPrefix(p.Settings, group), withPrefix(own, group)) }) {
			return nil, api.Errorf(api.Forbidden, "this cluster runs only signed code, so only an admin can add or change %s: run weir apply once with an admin's token", strings.TrimSuffix(group, "."))
		}
	}
	return own, nil
}

// withPrefix returns the settings whose keys have a prefix.
func withPrefix(settings map[string]string, prefix string) map[string]string {
	part := map[string]string{}
	for key, value := range settings {
		if strings.HasPrefix(key, prefix) {
			part[key] = value
		}
	}
	return part
}

// revealed returns the cluster's settings and some more, with the values of their secrets.
func (o ownSettings) revealed(own map[string]string) (map[string]string, error) {
	return o.c.opts.Secrets.RevealAll(control.MergeSettings(o.c.opts.Settings, own))
}

// channels returns the alert channels of the cluster and of a project with some settings.
func (o ownSettings) channels(own map[string]string) (*alert.Channels, error) {
	settings, err := o.c.opts.Secrets.RevealAll(withPrefix(control.MergeSettings(o.c.opts.Settings, own), "alerts."))
	if err != nil {
		return nil, err
	}
	return alert.New(settings)
}

// channelsOfDAG returns the alert channels of the cluster and of the project that owns a DAG.
func (o ownSettings) channelsOfDAG(ctx context.Context, dag string) (*alert.Channels, error) {
	own, err := o.c.projects.SettingsOfDAG(ctx, dag)
	if err != nil {
		return nil, err
	}
	return o.channels(own)
}

// connectionsOfDAG returns the connections of the project that owns a DAG. The map is not nil.
func (o ownSettings) connectionsOfDAG(ctx context.Context, dag string) (map[string]string, error) {
	own, err := o.c.projects.SettingsOfDAG(ctx, dag)
	return withPrefix(own, "connections."), err
}

// settle leaves in a submission the connections that its job keeps. If its request gives none, they are those of
// the pipeline's last job.
func (o ownSettings) settle(ctx context.Context, s *jobmanager.Submission, given map[string]string) (err error) {
	if given == nil {
		if last, err := o.c.Jobs.Job(string(s.Pipeline)); err == nil && last.Pipeline == s.Pipeline {
			s.Settings = last.Settings
		}
		return nil
	}
	if s.Settings, err = o.admit(ctx, withoutChannels(given)); err != nil || s.Settings == nil {
		return err
	}
	return o.c.checkSpeaks(ctx, control.Projects, "give a job connections of its own")
}

// differ reports whether the settings of a request would change the connections that a job has.
func (o ownSettings) differ(given, has map[string]string) bool {
	own, err := o.added(withoutChannels(given))
	return given != nil && (err != nil || !maps.Equal(own, has))
}

// withoutChannels lets a job be given all settings of its project. It has no use for the alert channels.
func withoutChannels(settings map[string]string) map[string]string {
	settings = maps.Clone(settings)
	maps.DeleteFunc(settings, func(key, _ string) bool { return strings.HasPrefix(control.SettingGroup(key), "alerts.") })
	return settings
}
