package control

import (
	"maps"
	"strings"
)

// SettingGroup returns the start that the keys of one connection or alert channel share, such as
// "connections.kafka.eu." or "alerts.ops.". It returns "" for any other key.
func SettingGroup(key string) string {
	if rest, ok := strings.CutPrefix(key, "alerts."); ok {
		if i := strings.LastIndexByte(rest, '.'); i > 0 && i < len(rest)-1 {
			return "alerts." + rest[:i+1]
		}
		return ""
	}
	parts := strings.SplitN(key, ".", 4)
	if len(parts) < 4 || parts[0] != "connections" || parts[1] == "" || parts[2] == "" || parts[3] == "" {
		return ""
	}
	return strings.TrimSuffix(key, parts[3])
}

// MergeSettings returns the settings of a cluster with the connections and channels of a job or a project. Each of
// those replaces the whole of one of the same name, so a login never goes to another server than it was given for.
// The result must not be changed.
func MergeSettings(cluster, own map[string]string) map[string]string {
	if len(own) == 0 {
		return cluster
	}
	all, groups := map[string]string{}, map[string]bool{}
	for key := range own {
		groups[SettingGroup(key)] = true
	}
	for key, value := range cluster {
		if group := SettingGroup(key); group == "" || !groups[group] {
			all[key] = value
		}
	}
	maps.Copy(all, own)
	return all
}

// SettingsUnder returns the settings whose keys have a prefix.
func SettingsUnder(settings map[string]string, prefix string) map[string]string {
	part := map[string]string{}
	for key, value := range settings {
		if strings.HasPrefix(key, prefix) {
			part[key] = value
		}
	}
	return part
}
