<?php
// A login that is hard to limit: it takes a password with any method, and also redirects after a wrong one.
// Each wrong password adds a line to LEDGER.
declare(strict_types=1);

parse_str(file_get_contents('php://input'), $form);
$password = $form['password'] ?? $_GET['password'] ?? null;
if ($password === null) {
    exit('Sign in');
}
header('Location: /');
if ($password === 'right') {
    setcookie('user', 'alice');
    exit;
}
setcookie('message', 'wrong');
file_put_contents(getenv('LEDGER'), "wrong\n", FILE_APPEND);
if (isset($_GET['slow'])) {
    usleep(300_000); // like a password hash, which gives the client time to hang up
}
