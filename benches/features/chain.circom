pragma circom 2.1.6;

// Each constraint squares the wire before it. `shown` and `hidden` only add signals.
template Chain(constraints, signals, inputs) {
    signal input shown[signals];
    signal input hidden[inputs];
    signal output last;
    signal power[constraints];
    power[0] <== hidden[0] * hidden[inputs - 1];
    for (var i = 1; i < constraints; i++) {
        power[i] <== power[i - 1] * power[i - 1];
    }
    last <== power[constraints - 1];
}
