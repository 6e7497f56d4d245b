package main

import (
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"
)

const (
	idleFor = 10 * time.Second
	bigPool = 10
)

// cost measures the CPU, traffic and latency of pools. It returns whether all goals were met.
func cost(s *stage) (met bool, err error) {
	self := process{name: "this program", pid: os.Getpid()}
	if _, err := self.cpu(); err != nil { // refuses other systems than Linux before anything is built
		return false, err
	}
	t := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	defer func() { _ = t.Flush() }()
	fmt.Fprintln(t, "what\tmeasured\tgoal\tload\t")
	parts := []struct {
		name string
		run  func(*stage, *tabwriter.Writer) (bool, error)
	}{{"together", togetherCost}, {"speed", speedCost}, {"decision", decisionCost}, {"idle", idleCost}, {"gossip", gossipCost}, {"cold", coldCost}, {"hot", hotCost}, {"exact", exactCost}, {"overload", overloadCost}, {"storage", storageCost}, {"file", fileCost}, {"small", smallCost}, {"hook", hookCost}, {"sizing", sizingCost}, {"reload", reloadCost}}
	met = true
	for _, part := range parts {
		if !slices.Contains(s.opts.parts, part.name) {
			continue
		}
		ok, err := part.run(s, t)
		if err != nil {
			return false, err
		}
		met = met && ok
	}
	return met, nil
}

// line prints a figure, its goal and the verdict. An empty goal stands for a figure without one.
func line(t *tabwriter.Writer, what, measured, goal string, ok bool) {
	verdict := ""
	switch {
	case goal == "":
	case ok:
		verdict = "ok"
	default:
		verdict = "MISSED"
	}
	fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", what, measured, goal, loadAverage(), verdict)
}

// fileCost measures the size of the enforcer's program.
func fileCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	file, err := os.Stat(s.enforcer())
	if err != nil {
		return false, err
	}
	return fileGoal.judge(t, "the enforcer's file, in MB", float64(file.Size())/1e6), nil
}

// idleCost measures the CPU and the traffic of ten enforcers without requests.
func idleCost(s *stage, t *tabwriter.Writer) (met bool, err error) {
	pods, err := s.startPool(bigPool, []quota{clientsQuota})
	if err != nil {
		return false, err
	}
	defer stopPool(pods)
	if err := s.wait(3 * time.Second); err != nil {
		return false, err
	}
	before := make([]time.Duration, len(pods))
	for i, p := range pods {
		if before[i], err = p.process().cpu(); err != nil {
			return false, err
		}
	}
	bytes, err := gossipOf(pods)
	if err != nil {
		return false, err
	}
	began := time.Now()
	if err := s.wait(idleFor); err != nil {
		return false, err
	}
	var worst, total float64
	for i, p := range pods {
		after, err := p.process().cpu()
		if err != nil {
			return false, err
		}
		part := float64(after-before[i]) / float64(time.Since(began))
		worst = max(worst, part)
		total += part
	}
	traffic, err := gossipOf(pods)
	if err != nil {
		return false, err
	}
	measured := fmt.Sprintf("%.2f %% (%.2f %%) of a core", 100*worst, 100*total/float64(len(pods)))
	met = idleGoal.judgeAs(t, "CPU of an enforcer of an idle pool of ten, worst (mean)", measured, 100*worst)
	mean, most := rates(bytes, traffic, time.Since(began))
	line(t, "gossip that it sends, mean (worst)", fmt.Sprintf("%.2f (%.2f) KB/s in %.0f frames/s", mean.bytes/1e3, most.bytes/1e3, mean.frames), "", true)
	return met, nil
}

// gossipOf returns the number of bytes and frames that each pod has sent.
func gossipOf(pods []*pod) ([]gossip, error) {
	all := make([]gossip, len(pods))
	for i, p := range pods {
		n, err := p.gossiped()
		if err != nil {
			return nil, err
		}
		all[i] = n
	}
	return all, nil
}

// rates returns the traffic per second of the pods: the mean, and that of the pod with the most
// bytes.
func rates(before, after []gossip, in time.Duration) (mean, most gossip) {
	for i := range before {
		rate := gossip{bytes: (after[i].bytes - before[i].bytes) / in.Seconds(), frames: (after[i].frames - before[i].frames) / in.Seconds()}
		mean.bytes += rate.bytes / float64(len(before))
		mean.frames += rate.frames / float64(len(before))
		if rate.bytes > most.bytes {
			most = rate
		}
	}
	return mean, most
}
