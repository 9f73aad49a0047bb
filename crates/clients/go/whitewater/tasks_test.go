package whitewater

import (
	"fmt"
	"math/rand"
	"reflect"
	"sort"
	"testing"
	"time"
)

func taskTimerAt(now int) string {
	return fmt.Sprintf(`{"timer":{"node":1,"now":%d,"timer":255}}`, now)
}

func TestTasksShareOneTimer(t *testing.T) {
	s := newSession(Config{})
	var late, early *Task
	expect(t, s.step(func(do *Effects) {
		do.Sync()
		late = do.After(50, func(do *Effects) { do.Answer("late") })
		early = do.After(20, func(do *Effects) { do.Answer("early") })
	}), `{"effects":[{"set_timer":[255,20]},"sync"]}`)
	expect(t, s.step(func(do *Effects) { do.After(90, nil).Cancel() }), `{}`)
	// The clock may lag behind the timer.
	expect(t, s.send(taskTimerAt(19)), `{"effects":[{"set_timer":[255,31]},{"answer":"early"}]}`)
	expect(t, s.step(func(*Effects) {
		if early.Cancel() || !late.Cancel() || late.Cancel() || (*Task)(nil).Cancel() {
			t.Error("Cancel must return true only for a pending task")
		}
	}), `{"effects":[{"cancel_timer":255}]}`)
}

func TestManyTasksRunInOrder(t *testing.T) {
	s, random := newSession(Config{}), rand.New(rand.NewSource(1))
	var got, want []int
	delays, tasks := make([]int, 1000), make([]*Task, 1000)
	s.step(func(do *Effects) {
		for i := range tasks {
			i := i
			delays[i] = random.Intn(50)
			tasks[i] = do.After(time.Duration(delays[i]), func(*Effects) { got = append(got, i) })
		}
		for i, task := range tasks {
			if random.Intn(3) > 0 || !task.Cancel() {
				want = append(want, i)
			}
		}
	})
	sort.SliceStable(want, func(i, j int) bool { return delays[want[i]] < delays[want[j]] })
	for range want[1:] {
		expect(t, s.send(taskTimerAt(100)), `{"effects":[{"set_timer":[255,0]}]}`)
	}
	expect(t, s.send(taskTimerAt(100)), `{}`)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestRestartDiscardsTasksAndFreesTheirTimer(t *testing.T) {
	s := newSession(Config{})
	s.step(func(do *Effects) { do.After(5, func(do *Effects) { do.Answer("task") }) })
	expect(t, s.send(firstStart), `{}`)
	s.node.do = func(_ *recorder, do *Effects) { do.SetTimer(255, 7) }
	expect(t, s.send(taskTimerAt(5)), `{"effects":[{"set_timer":[255,7]}]}`)
}

func TestTaskTimerCannotBeShared(t *testing.T) {
	for _, step := range []func(*Effects){
		func(do *Effects) { do.SetTimer(255, 1); do.After(1, nil) },
		func(do *Effects) { do.After(1, nil); do.CancelTimer(255) },
	} {
		expectPanic(t, newSession(Config{}).step(step), taskTimerConflict)
	}
}
