package main

import (
	"math"
	"slices"
	"time"
)

// A sample is the result of one measurement.
type sample struct {
	count   uint64 // replies, or events where a row counts those
	elapsed time.Duration
	cpu     time.Duration // processor time of all nodes; negative if it is unknown

	// Only where a row shows them:
	latency   histogram
	pages     float64       // read from the disk
	written   float64       // bytes that the disk has written for one of the count
	clientCPU time.Duration // the part of cpu that an application has used
}

// rate returns the count of one second.
func (s *sample) rate() float64 { return float64(s.count) / s.elapsed.Seconds() }

// cost returns the microseconds of processor time for one of the count.
func (s *sample) cost() float64 { return perUnit(s.cpu, float64(s.count)) }

// perUnit returns the processor time for one unit in microseconds, or NaN if it is unknown.
func perUnit(cpu time.Duration, units float64) float64 {
	if cpu < 0 || units == 0 {
		return math.NaN()
	}
	return micros(cpu) / units
}

func micros(d time.Duration) float64   { return float64(d) / float64(time.Microsecond) }
func inMillis(d time.Duration) float64 { return d.Seconds() * 1000 }

// A series is the samples of one cell, one for each round.
type series []*sample

func (all series) each(f func(*sample) float64) (values []float64) {
	for _, s := range all {
		values = append(values, f(s))
	}
	return values
}

func (all series) rates() []float64 { return all.each((*sample).rate) }
func (all series) costs() []float64 { return all.each((*sample).cost) }

func (all series) millis() []float64 {
	return all.each(func(s *sample) float64 { return inMillis(s.elapsed) })
}

// tails returns the 99th percentiles of the latencies in milliseconds.
func (all series) tails() []float64 {
	return all.each(func(s *sample) float64 { return inMillis(s.latency.quantile(0.99)) })
}

// pages returns the pages from the disk for one of the count.
func (all series) pages() []float64 {
	return all.each(func(s *sample) float64 { return s.pages / float64(s.count) })
}

// clientCost returns the microseconds of the client's processor time for one of the count.
func (s *sample) clientCost() float64 { return perUnit(s.clientCPU, float64(s.count)) }

// serverCost is the same for the servers.
func (s *sample) serverCost() float64 {
	return perUnit(cpuBetween(s.clientCPU, s.cpu), float64(s.count))
}

func (all series) clientCosts() []float64 { return all.each((*sample).clientCost) }
func (all series) serverCosts() []float64 { return all.each((*sample).serverCost) }

// ratios divides the values of two cells round by round, so that a drift of the machine cancels out.
func ratios(over, under []float64) (values []float64) {
	for i := range min(len(over), len(under)) {
		values = append(values, over[i]/under[i])
	}
	return values
}

// median returns the middle value, or the mean of the two middle ones. It is NaN without values, or if one is NaN.
func median(values []float64) float64 {
	v := slices.Sorted(slices.Values(values)) // NaN comes first
	if len(v) == 0 || math.IsNaN(v[0]) {
		return math.NaN()
	}
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}
