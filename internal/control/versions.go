package control

import "fmt"

// Versions are those that a process speaks with others of its cluster. The number grows with
// whatever an older process would misread: a message, or an entry of the job managers' log.
type Versions struct {
	Least int `json:"least"`
	Most  int `json:"most"`
}

// Speaks returns the versions of this binary. 1 is all that was before versions were told;
// since 2 the log has a level, since 3 there are schedules and their tasks, since 4 the log has which nodes a job avoids,
// since 5 an attempt may have a head start, since 6 a region may restart by itself, since 7 also on another node,
// since 8 schedules remember which intervals ran and archive their runs,
// since 9 the checkpoint store decides a pipeline's history and its owner, since 10 there are SQL jobs,
// since 11 there are projects and rebuilds, since 12 tasks can be marked,
// since 13 there are DAG bundles, the Airflow package runs tasks, and schedules have Airflow's features,
// since 14 idle jobs skip checkpoints, commits are announced to their readers, and jobs scale by themselves,
// since 15 writers report their progress, and the jobs below a shared table checkpoint in rounds,
// since 16 a changed output can be derived, continued or renamed, since 17 an SQL job may have join orders,
// an aggregate may keep the row ids of its view, and a graph describes the keys of SQL operators,
// since 18 tokens and users have IDs, and sessions can be ended, since 19 a job may have a lease and micro-batches,
// since 20 datasets have a coverage, topics have archives, lookups have logs, and the leader runs applies,
// since 21 there are findings, audits and analysts, and an erasure ends with a search,
// since 22 the plan of an SQL job may have balanced nodes,
// a recovered job may be outdated, and task managers run the queries of the REST API.
func Speaks() Versions { return Versions{1, SafeDefaults} }

// The versions since which there is something that is left out before.
const (
	Schedules      = 3
	Apart          = 4
	HeadStart      = 5
	RegionsRestart = 6
	RegionsMove    = 7
	RunHistory     = 8
	Recovery       = 9
	SQLJobs        = 10
	Projects       = 11
	Marks          = 12
	Airflow        = 13
	Fleets         = 14
	Rounds         = 15
	Changes        = 16
	JoinOrders     = 17
	GroupIDs       = 17
	SQLKeys        = 17
	Identities     = 18
	ProjectGrants  = 18
	Erasures       = 18
	MicroBatches   = 19
	Coverage       = 20
	Archives       = 20
	Applies        = 20
	LookupLogs     = 20
	Proofs         = 21
	Balancing      = 22
	SafeDefaults   = 23
)

// OrFirst returns v, or what a process speaks that does not know of versions.
func (v Versions) OrFirst() Versions {
	if v.Most == 0 {
		return Versions{1, 1}
	}
	return v
}

// Meet returns why a process, called who, cannot speak with another one, nil if it can.
func (v Versions) Meet(who string, other string, theirs Versions) error {
	switch {
	case v.Most < theirs.Least:
		return fmt.Errorf("%s speaks %s of weir's protocol, %s %s: give %s a newer weir", who, v, other, theirs, who)
	case v.Least > theirs.Most:
		return fmt.Errorf("%s speaks %s of weir's protocol, %s %s: upgrade %s first, or give %s an older weir", who, v, other, theirs, other, who)
	}
	return nil
}

// String is for sentences.
func (v Versions) String() string {
	if v.Least == v.Most {
		return fmt.Sprintf("version %d", v.Most)
	}
	return fmt.Sprintf("versions %d to %d", v.Least, v.Most)
}
