package node

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/datasets"
)

// This file has the rules by which job managers compare their settings. It does no I/O, and peers.go applies the rules.
//
// Any job manager may become the leader, and jobs then run with its settings. So all must have the same, with one
// exception for rolling changes: a job manager with a higher --settings-version may join those with a lower one. That
// exception never covers a move of the checkpoints or the lake, because successive leaders would then write to
// different places.

// A difference is a shared setting in which two job managers differ. Its text contains no value that may be a secret.
type difference struct {
	flag      string
	text      string
	movesData bool // the location differs, and not only its options or credentials
}

const kafkaSetting = "connections.kafka.default.bootstrap.servers"

// differences lists how the shared settings of this job manager differ from those of another.
func (ours peerInfo) differences(theirs peerInfo) (all []difference) {
	location := func(flag, here, there string) {
		if here == there {
			return
		}
		text := fmt.Sprintf("%s is %s here and %s there", flag, objstore.Redact(here), objstore.Redact(there))
		if objstore.Redact(here) == objstore.Redact(there) {
			text = fmt.Sprintf("%s has other options or credentials for %s", flag, objstore.Redact(here))
		}
		all = append(all, difference{flag, text, datasets.WithoutAccess(here) != datasets.WithoutAccess(there)})
	}
	location("--checkpoints", ours.Checkpoints, theirs.Checkpoints)
	location("--lake", ours.Settings["lake.root"], theirs.Settings["lake.root"])
	if ours.Lease != theirs.Lease {
		all = append(all, difference{flag: "--lease", text: fmt.Sprintf("--lease is %v here and %v there", ours.Lease, theirs.Lease)})
	}
	if !slices.Equal(slices.Sorted(slices.Values(ours.Signers)), slices.Sorted(slices.Values(theirs.Signers))) {
		all = append(all, difference{flag: "--signers", text: "--signers has other keys"})
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(ours.Settings)), maps.Keys(theirs.Settings))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		switch {
		case key == "lake.root" || ours.Settings[key] == theirs.Settings[key]:
		case key == kafkaSetting:
			all = append(all, difference{flag: "--kafka", text: "--kafka differs"})
		default:
			all = append(all, difference{flag: "--set", text: "the setting " + key + " differs"})
		}
	}
	return all
}

// conflict returns why this job manager may not join the one at an address because of its settings, or nil.
func (ours peerInfo) conflict(address string, theirs peerInfo) error {
	all := ours.differences(theirs)
	movesData := slices.ContainsFunc(all, func(d difference) bool { return d.movesData })
	if len(all) == 0 || !movesData && ours.SettingsVersion > theirs.SettingsVersion {
		return nil
	}
	var flags, texts []string
	for _, d := range all {
		flags, texts = append(flags, d.flag), append(texts, d.text)
	}
	slices.Sort(flags)
	advice := fmt.Sprintf("to change settings on purpose, restart one job manager after the other with the new ones and --settings-version %d", theirs.SettingsVersion+1)
	if movesData {
		advice = "to move the checkpoints or the lake on purpose, stop all job managers first"
	} else if ours.SettingsVersion < theirs.SettingsVersion {
		advice = fmt.Sprintf("the other one has the newer --settings-version %d", theirs.SettingsVersion)
	}
	return fmt.Errorf("this job manager has other shared settings than the one at %s: %s: give all of them the same %s; %s",
		address, strings.Join(texts, "; "), strings.Join(slices.Compact(flags), " and "), advice)
}

// mayConnect decides whether a job manager that has just started may take part in elections, given the descriptions of
// its peers by address. It may if a peer that already takes part has compatible settings and none has conflicting ones.
// While all are starting, a majority of the voters must have exactly its settings. An error is a conflict.
func (ours peerInfo) mayConnect(others map[string]peerInfo, voters []string) (bool, error) {
	hasCompatiblePeer, sameSettings := false, map[string]bool{ours.Node: true}
	for _, address := range slices.Sorted(maps.Keys(others)) {
		theirs := others[address]
		if theirs.Starting {
			sameSettings[theirs.Node] = len(ours.differences(theirs)) == 0
			continue
		}
		// Elected, it would append entries that a job manager without a common version misreads.
		err := ours.Speaks.Meet("this job manager", "the one at "+address, theirs.Speaks)
		if err := cmp.Or(err, ours.conflict(address, theirs)); err != nil {
			return false, err
		}
		hasCompatiblePeer = true
	}
	agree := 0
	for _, node := range voters {
		if sameSettings[node] {
			agree++
		}
	}
	return hasCompatiblePeer || 2*agree > len(voters), nil
}

// checkMayFollow returns why a running job manager may not stay under a new leader, or nil. The leader's settings win,
// because a majority has elected it.
func (ours peerInfo) checkMayFollow(address string, leader peerInfo) error {
	// If the leader may join this job manager, a rolling change is under way and this one is yet to be restarted.
	if leader.conflict(address, ours) == nil {
		return nil
	}
	return ours.conflict(address, leader)
}
