module whitewater

go 1.19
