package schedule

import "github.com/weirstream/weir/internal/model/dagdef"

// The types of a DAG, which the scheduler shares with package api.
type (
	AirflowTimes   = dagdef.AirflowTimes
	Alerts         = dagdef.Alerts
	Answer         = dagdef.Answer
	Asset          = dagdef.Asset
	AssetCondition = dagdef.AssetCondition
	AssetEvent     = dagdef.AssetEvent
	Callbacks      = dagdef.Callbacks
	DAG            = dagdef.DAG
	Job            = dagdef.Job
	Length         = dagdef.Length
	MappedGroup    = dagdef.MappedGroup
	Marker         = dagdef.Marker
	Next           = dagdef.Next
	Overlap        = dagdef.Overlap
	Process        = dagdef.Process
	RunInfo        = dagdef.RunInfo
	SDK            = dagdef.SDK
	Schedule       = dagdef.Schedule
	Task           = dagdef.Task
	TaskError      = dagdef.TaskError
	Times          = dagdef.Times
	Timetable      = dagdef.Timetable
	Trigger        = dagdef.Trigger
	Wait           = dagdef.Wait
)

// The values and limits of their fields.
const (
	SDKCommand        = dagdef.SDKCommand
	MaxInstances      = dagdef.MaxInstances
	MaxListedRuns     = dagdef.MaxListedRuns
	MaxEvents         = dagdef.MaxEvents
	TriggerTimetable  = dagdef.TriggerTimetable
	IntervalTimetable = dagdef.IntervalTimetable
	Queue             = dagdef.Queue
	Skip              = dagdef.Skip
	AllSucceeded      = dagdef.AllSucceeded
	AllFailed         = dagdef.AllFailed
	AllDone           = dagdef.AllDone
	AllSkipped        = dagdef.AllSkipped
	OneSucceeded      = dagdef.OneSucceeded
	OneFailed         = dagdef.OneFailed
	OneDone           = dagdef.OneDone
	NoneFailed        = dagdef.NoneFailed
	NoneSkipped       = dagdef.NoneSkipped
	OneOfAll          = dagdef.OneOfAll
	AllDoneOne        = dagdef.AllDoneOne
	Always            = dagdef.Always
	AfterSetup        = dagdef.AfterSetup
	MaxResult         = dagdef.MaxResult
)
