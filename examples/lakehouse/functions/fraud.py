"""Scores payments with a decision tree.

It is trained when a process starts, so that the example needs no binary file. A real project would load a pickle.
"""

import numpy as np
from sklearn.tree import DecisionTreeClassifier

EXAMPLES = np.loadtxt("payments.csv", delimiter=",", skiprows=1)
MODEL = DecisionTreeClassifier(random_state=0).fit(EXAMPLES[:, :2], EXAMPLES[:, 2])


def risk(amount: np.ndarray, hour: np.ndarray) -> np.ndarray:
    """Returns the probability of fraud for each payment."""
    return np.asarray(MODEL.predict_proba(np.column_stack([amount, hour]))[:, 1])
