package main

// Reads the CPU time and the resident memory of brokers. Both include their child processes.

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

const clockTicksPerSecond = 100 // USER_HZ, which is the same on all Linux ports that Go supports

type usage struct {
	cpuSeconds    float64
	residentBytes int64
}

func usageOf(pids string) (total usage) {
	for _, pid := range processes(pids) {
		_, one := statOf(fmt.Sprintf("/proc/%d/stat", pid))
		total.cpuSeconds += cpuSecondsOf(pid)
		total.residentBytes += one.residentBytes
	}
	return total
}

// cpuSecondsOf reads the CPU clock of a process, because the ticks of /proc are too coarse for short turns.
func cpuSecondsOf(pid int) float64 {
	clock := ^pid<<3 | 2 // what clock_getcpuclockid(3) returns on Linux
	var spent syscall.Timespec
	syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&spent)), 0)
	return float64(spent.Nano()) / 1e9
}

// compilerSeconds returns the CPU time of a JVM's just-in-time compilers. Other programs have no such threads.
func compilerSeconds(pids string) (seconds float64) {
	for _, pid := range processes(pids) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		for _, thread := range threads {
			if name, one := statOf(thread); strings.Contains(name, " CompilerThre") {
				seconds += one.cpuSeconds
			}
		}
	}
	return seconds
}

// statOf reads the stat file of a process or a thread. One that has ended uses nothing.
func statOf(path string) (name string, u usage) {
	b, _ := os.ReadFile(path)
	nameEnd := strings.LastIndexByte(string(b), ')') + 1
	fields := strings.Fields(string(b[nameEnd:]))
	if len(fields) < 22 {
		return "", u
	}
	user, _ := strconv.ParseFloat(fields[11], 64)
	system, _ := strconv.ParseFloat(fields[12], 64)
	pages, _ := strconv.ParseInt(fields[21], 10, 64)
	return string(b[:nameEnd]), usage{(user + system) / clockTicksPerSecond, pages * int64(os.Getpagesize())}
}

func processes(pids string) (found []int) {
	for _, text := range strings.Split(pids, ",") {
		if pid, err := strconv.Atoi(text); err == nil && pid > 0 {
			found = append(append(found, pid), descendants(pid)...)
		}
	}
	return found
}

func descendants(pid int) (found []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		b, _ := os.ReadFile(list)
		for _, child := range strings.Fields(string(b)) {
			id, _ := strconv.Atoi(child)
			found = append(append(found, id), descendants(id)...)
		}
	}
	return found
}
