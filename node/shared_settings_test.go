package node

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/control"
)

func settingsOf(node string, version uint, pairs ...string) peerInfo {
	a := peerInfo{Node: node, SettingsVersion: version, Checkpoints: "s3://b/cp", Lease: time.Second, Settings: map[string]string{"lake.root": "s3://b/lake"}}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		a.Settings[key] = value
	}
	return a
}

// Every difference is named with its cure, and never with the value of a setting or a credential.
func TestSettingsConflict(t *testing.T) {
	many := settingsOf("a", 1, kafkaSetting+"=hunter2:9092")
	many.Checkpoints, many.Lease, many.Signers = "s3://c/cp?secret_key=hunter2", time.Minute, []string{"key"}
	for _, tt := range []struct {
		ours peerInfo
		want string
	}{
		{settingsOf("a", 1), ""},
		{settingsOf("a", 0), ""},
		{settingsOf("a", 1, "password=hunter2"), "the setting password differs: give all of them the same --set; to change settings on purpose, restart one job manager after the other with the new ones and --settings-version 2"},
		{settingsOf("a", 2, "password=hunter2"), ""},
		{settingsOf("a", 0, "password=hunter2"), "the newer --settings-version 1"},
		{settingsOf("a", 1, "lake.root=s3://id:hunter2@b/lake"), "--lake has other options or credentials for s3://b/lake"},
		{settingsOf("a", 2, "lake.root=s3://id:hunter2@b/lake?region=x"), ""},
		{settingsOf("a", 2, "lake.root=s3://id:hunter2@b/typo"), "--lake is s3://b/typo here and s3://b/lake there: give all of them the same --lake; to move"},
		{many, "--checkpoints is s3://c/cp here and s3://b/cp there; --lease is 1m0s here and 1s there; --signers has other keys; --kafka differs"},
	} {
		err := tt.ours.conflict("b:6123", settingsOf("b", 1))
		if (err == nil) != (tt.want == "") || err != nil && (!strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "hunter2")) {
			t.Errorf("%+v: %v, want %q", tt.ours, err, tt.want)
		}
	}
}

// A job manager takes part if a running one agrees with it, or a majority of those that are starting.
func TestMayConnect(t *testing.T) {
	starting := func(a peerInfo) peerInfo { a.Starting = true; return a }
	newer := func(a peerInfo) peerInfo { a.Speaks = control.Versions{Least: 98, Most: 99}; return a }
	same, other := settingsOf("b", 1), settingsOf("c", 1, "x=y")
	type answers = map[string]peerInfo
	for name, tt := range map[string]struct {
		others answers
		want   string
	}{
		"nobody answers":            {nil, "waits"},
		"one agrees":                {answers{"b": same}, "connects"},
		"one differs":               {answers{"b": same, "c": other}, "fails"},
		"it brings a change":        {answers{"c": settingsOf("c", 0, "x=y")}, "connects"},
		"it missed a change":        {answers{"c": settingsOf("c", 2, "x=y")}, "fails"},
		"a majority starts alike":   {answers{"b": starting(same), "c": starting(other)}, "connects"},
		"two start differently":     {answers{"c": starting(other)}, "waits"},
		"two start during a change": {answers{"c": starting(settingsOf("c", 0, "x=y"))}, "waits"},
		"a standby is no majority":  {answers{"d": starting(settingsOf("d", 1))}, "waits"},
		"no common protocol":        {answers{"b": newer(same)}, "fails"},
	} {
		may, err := settingsOf("a", 1).mayConnect(tt.others, []string{"a", "b", "c"})
		got := map[bool]string{true: "connects", false: "waits"}[may]
		if err != nil {
			got = "fails"
		}
		if got != tt.want {
			t.Errorf("%s: it %s, want it %s: %v", name, got, tt.want, err)
		}
	}
}

// A running job manager stays under a leader that is ahead of or behind it in a change, and under no other that differs.
func TestMayFollow(t *testing.T) {
	for _, tt := range []struct {
		leader peerInfo
		stays  bool
	}{
		{settingsOf("b", 1), true},
		{settingsOf("b", 2, "x=y"), true},
		{settingsOf("b", 0, "x=y"), true},
		{settingsOf("b", 1, "x=y"), false},
		{settingsOf("b", 2, "lake.root=/elsewhere"), false},
	} {
		if err := settingsOf("a", 1).checkMayFollow("b", tt.leader); (err == nil) != tt.stays {
			t.Errorf("under %+v: %v", tt.leader, err)
		}
	}
}
