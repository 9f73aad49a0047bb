module example

go 1.19

require whitewater v0.0.0

replace whitewater => ../whitewater
