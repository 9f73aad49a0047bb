<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="whitewater" tests="1" failures="0" errors="0" time="0">
  <testsuite name="machine" file="" tests="1" failures="0" errors="0" skipped="0" time="0">
    <properties>
      <property name="system" value="state machine queue"/>
      <property name="result" value="PASSED state machine queue: 45 runs passed, 0 failed"/>
      <property name="note" value="tested: state machine with 599 commands (77 rejected), 134 restores, 144 restarts, 107 retried commands (profile default)"/>
      <property name="note" value="tested: longest log 108 entries, highest index 1,000,019, largest command 62 bytes, largest snapshot 205 bytes"/>
      <property name="note" value="not reached: no command changed [0].locks, [1]"/>
      <property name="note" value="not tested: large values; draw them with the random source&#39;s `text` or `bytes`"/>
      <property name="note" value="not tested: uses of the real clock that take over a second to show; read the simulated clock"/>
      <property name="note" value="not tested: upgrades of the state machine; set `old_machine` in whitewater.toml"/>
      <property name="note" value="not tested: caches and side effects outside the compared state, and dependence on the host&#39;s name or speed; see &quot;Limits&quot; in state-machines.md"/>
      <property name="note" value="not tested: other scenarios; run without --only and `skip`"/>
    </properties>
    <testcase classname="machine" name="machine/replicas: passing runs" time="0">
      <system-out>45 of 45 runs passed</system-out>
    </testcase>
  </testsuite>
</testsuites>
